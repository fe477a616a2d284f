//! Tests loading from TOML, environment variables and flags: precedence, errors, warnings and the masking of secrets.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io::Write;

use super::*;

fn load(toml: &str) -> Result<LoadedConfig, String> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(toml.as_bytes()).unwrap();
    LoadedConfig::load(Some(file.path()), &[]).map_err(|error| error.to_string())
}

#[test]
fn a_value_comes_from_the_file_else_it_is_the_default() {
    let loaded = load("[cluster]\nshard_count = 8\n").unwrap();
    assert_eq!((loaded.config.cluster.shard_count, loaded.config.raft.heartbeat_ms), (8, 150));
    let source = |key: &str| loaded.rows().into_iter().find(|row| row.key == key).unwrap().source;
    assert!(source("cluster.shard_count").starts_with(std::path::MAIN_SEPARATOR), "the file is named");
    assert_eq!(source("raft.heartbeat_ms"), "default");
}

#[test]
fn a_flag_wins_over_the_file() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(b"[cluster]\nshard_count = 8\n").unwrap();
    let loaded = LoadedConfig::load(Some(file.path()), &[("cluster.shard_count", 4.into())]).unwrap();
    assert_eq!(loaded.config.cluster.shard_count, 4);
    let source = |key: &str| loaded.rows().into_iter().find(|row| row.key == key).unwrap().source;
    assert_eq!((source("cluster.shard_count").as_str(), source("cluster.dedup_days").as_str()), ("flag", "default"));
}

#[test]
fn a_section_or_field_that_is_not_known_is_refused() {
    for toml in ["[nod]\n", "[delivery]\nretry_wait = 1\n", "[clock]\nscale = 2\n"] {
        let error = load(toml).unwrap_err();
        assert!(error.contains(" is not a known configuration key: expected "), "{toml}: {error}");
    }
}

#[test]
fn secrets_are_never_shown() {
    let loaded = load(
        "[delivery.providers.hook]\ntype = \"webhook\"\nurl = \"http://127.0.0.1:1/\"\nsecret = \"whsec_c2VjcmV0\"\n",
    )
    .unwrap();
    let shown = format!("{:?} {:?}", loaded.rows(), loaded.config);
    assert!(!shown.contains("c2VjcmV0"), "{shown}");
    let login = "[delivery.providers.hook]\ntype = 'webhook'\nurl = 'https://ada:48151623@a.example/b@c'\n\
                 secret = 'whsec_YQ=='\n";
    let rows = load(login).unwrap().rows();
    assert!(rows.iter().any(|row| row.value == "\"https://(hidden)@a.example/b@c\""), "{rows:?}");
}

/// Loads `toml` with these environment variables.
fn load_with_environment(toml: &str, variables: &[(&str, &str)]) -> Result<LoadedConfig, String> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(toml.as_bytes()).unwrap();
    let variables = variables.iter().map(|(name, value)| (OsString::from(name), OsString::from(value)));
    let written = file::read(file.path()).map_err(|error| error.to_string())?;
    LoadedConfig::from_layers(written, environment::read(variables, |_| true), &[]).map_err(|error| error.to_string())
}

const RELAY: &str =
    "[delivery.providers.relay]\ntype = 'smtp'\nhost = 'localhost'\nport = 25\nfrom = 'a@b.example'\nuser = 'shop'\n";

#[test]
fn values_are_parsed_by_the_type_of_their_key() {
    let variables = [
        ("BATON__NODE__ZONE", "1"),
        ("baton__node__capacity", "2"),
        ("BATON__NODE__GRPC", "localhost:7500"),
        ("BATON__CLUSTER__SEEDS", "a:7401, b:7401"),
        ("BATON__TELEMETRY__JSON", "True"),
        ("BATON__TELEMETRY__FILTER", "0"),
        ("BATON__STORAGE__DIR", "0123"),
        ("BATON__DELIVERY__PROVIDERS__RELAY__PASSWORD", "00481516"),
        ("BATON__DELIVERY__PROVIDERS__RELAY__SECURITY", "StartTLS"),
        ("BATON__DELIVERY__CHANNELS__EMAIL", "{providers=[relay]}"),
        ("BATON_SERVICE_PORT", "of somebody else"),
    ];
    let loaded = load_with_environment(RELAY, &variables).unwrap();
    let Config { node, cluster, telemetry, storage, delivery, .. } = &loaded.config;
    assert_eq!((node.zone.as_str(), node.capacity, node.grpc.to_string().as_str()), ("1", 2, "127.0.0.1:7500"));
    assert_eq!((cluster.seeds.len(), telemetry.json, telemetry.filter.as_str()), (2, true, "0"));
    assert_eq!(
        (storage.dir.as_os_str(), &delivery.channels["email"].providers),
        ("0123".as_ref(), &vec!["relay".to_owned()])
    );
    let super::super::ProviderKind::Smtp { password: Some(password), .. } = &delivery.providers["relay"].kind else {
        panic!("the relay has its password")
    };
    assert_eq!(password.expose(), "00481516");
    assert!(loaded.warnings().is_empty(), "{:?}", loaded.warnings());

    let typed = load("[node]\nzone = 01\n").unwrap_err();
    assert!(typed.contains(":2: invalid TOML"), "{typed}");
    assert_eq!(load("[node]\nzone = 1\ncapacity = '2'\n").unwrap().config.node.zone, "1");
}

#[test]
fn the_dump_shows_a_key_under_the_name_that_sets_it_and_another_name_is_refused() {
    for (toml, table, name, other) in [
        ("[cluster]\n", "cluster", "fallback_time_zone", "fallback_zone"),
        ("[tls]\ncertificate = 'node.pem'\nkey = 'node.key'\n", "tls", "ca", "authority"),
        (
            "[sources.connections.shop]\ntype = 'nats'\nservers = ['a:1']\n",
            "sources.connections.shop",
            "ca",
            "authority",
        ),
    ] {
        // A time zone is also a valid path.
        let load = |name: &str| load_with_environment(&format!("{toml}{name} = 'Europe/Berlin'\n"), &[]);
        let row = load(name).unwrap().rows().into_iter().find(|row| row.key == format!("{table}.{name}")).unwrap();
        assert_eq!(row.value, "\"Europe/Berlin\"");
        assert!(row.source.starts_with(std::path::MAIN_SEPARATOR), "{row:?}");

        let error = load(other).unwrap_err();
        let (_, expected) = error.split_once(&format!("{table}.{other} is not a known configuration key")).unwrap();
        assert!(expected.contains(&format!("`{name}`")), "{error}");
    }
}

#[test]
fn errors_use_the_documented_name_of_a_key() {
    for (toml, expected) in [
        ("[cluster]\nfallback_time_zone = 'Mars/Base'\n", ":2: cluster.fallback_time_zone is Mars/Base"),
        ("[cluster]\nfallback_timezone = 'UTC'\n", "expected `fallback_time_zone`"),
        ("[tls]\ncertificate = 'node.pem'\nkey = 'node.key'\n", "tls.ca is missing"),
    ] {
        let error = load_with_environment(toml, &[]).unwrap_err();
        assert!(error.contains(expected), "{toml}: {error}");
    }
}

#[test]
fn variables_match_names_regardless_of_case_and_hyphens() {
    let toml = RELAY.replace("relay", "CRM-mail");
    let loaded = load_with_environment(&toml, &[("BATON__DELIVERY__PROVIDERS__CRM_MAIL__PORT", "26")]).unwrap();
    let provider = serde_json::to_value(&loaded.config.delivery.providers["CRM-mail"]).unwrap();
    assert_eq!(provider["port"], 26);
}

/// Returns every key whose value is masked, with a configuration that lacks only that key.
fn secret_keys() -> BTreeSet<(String, String)> {
    let hook = "[delivery.providers.hook]\ntype = 'webhook'\nurl = 'http://127.0.0.1:1/'\nsecret = 'whsec_c2VjcmV0'\n";
    let call_provider = "[delivery.providers.asked]\ntype = 'call'\nhosts = []\nauthorization = 'x'\n";
    let files = [
        hook.to_owned(),
        call_provider.to_owned(),
        format!("{RELAY}password = 'x'\n"),
        "[cluster]\njoin_token = 'x'\n".to_owned(),
    ];
    let masked = |file: &String| {
        let rows = load(file).unwrap().rows().into_iter().filter(|row| row.value.contains("(hidden)"));
        rows.map(|row| {
            let name = row.key.rsplit('.').next().unwrap();
            let others: Vec<&str> = file.lines().filter(|line| !line.starts_with(name)).collect();
            (row.key.clone(), others.join("\n") + "\n")
        })
        .collect::<Vec<_>>()
    };
    files.iter().flat_map(masked).collect()
}

#[test]
fn every_secret_may_come_from_a_file_and_is_not_shown() {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(b"whsec_48151623\n").unwrap();
    let path = file.path().to_str().unwrap();
    for (key, others) in secret_keys() {
        let name = key.rsplit('.').next().unwrap();
        let variable = format!("BATON__{}_FILE", key.to_uppercase().replace('.', "__"));
        for loaded in
            [load(&format!("{others}{name}_file = '{path}'\n")), load_with_environment(&others, &[(&variable, path)])]
        {
            let loaded = loaded.unwrap();
            let row = loaded.rows().into_iter().find(|row| row.key == key).unwrap();
            assert_eq!((row.value.as_str(), row.source.as_str()), ("\"(hidden)\"", path));
            let shown = format!("{loaded:?} {:?} {:?}", loaded.rows(), loaded.warnings());
            assert!(!shown.contains("48151623") && !shown.contains("no such key"), "{shown}");
        }
        let both = load_with_environment(&format!("{others}{name} = 'x'\n"), &[(&variable, path)]).unwrap_err();
        assert!(both.starts_with(&format!("{variable}: {key}_file conflicts with `{name}`")), "{both}");
    }
}

#[test]
fn secrets_of_any_form_are_never_shown() {
    let keys = secret_keys();
    assert_eq!(keys.len(), 4, "{keys:?}");
    let values = [
        "48151623",
        "-48151623",
        "4815.1623",
        "true48151623",
        "[48151623]",
        "{a = 48151623}",
        "'48151623",
        "\"48151623",
        "x 48151623",
    ];
    for (key, others) in &keys {
        let name = key.rsplit('.').next().unwrap();
        for value in values {
            let variable = format!("BATON__{}", key.to_uppercase().replace('.', "__"));
            let misspelt = format!("{variable}X");
            let wrong_place = format!("{variable}__VALUE");
            let outcomes = [
                load_with_environment(others, &[(&variable, value)]),
                load_with_environment(others, &[(&misspelt, value)]),
                load_with_environment(others, &[(&wrong_place, value)]),
                load(&format!("{others}{name} = {value}\n")),
                load(&format!("{others}{name} = '{value}\n")),
                load(&format!("{others}{name} = [{value}, '{value}']\n")),
                load(&format!("{others}{name}.value = '{value}'\n")),
                load(&format!("{others}x{name} = '{value}'\n")),
            ];
            assert!(outcomes[0].is_ok(), "{key} = {value}: {:?}", outcomes[0]);
            for outcome in outcomes {
                let checked = outcome.as_ref().map(|loaded| (loaded.rows(), loaded.warnings()));
                let shown = format!("{outcome:?} {checked:?}");
                assert!(!shown.contains("48151623") && !shown.contains("4815.1623"), "{key} = {value}: {shown}");
            }
        }
    }
}

#[test]
fn errors_name_the_origin_the_key_and_the_expected_value() {
    let table = [
        ("", "BATON__NODE__ZON", "1", "BATON__NODE__ZON: node.zon is not a known configuration key: expected `zone`"),
        (
            "",
            "BATON__RAFT__HEARTBEAT_MS",
            "1s",
            "BATON__RAFT__HEARTBEAT_MS: raft.heartbeat_ms is `1s`: expected a whole number of milliseconds, 0 or more",
        ),
        (
            "",
            "BATON__CLUSTER__SHARD_COUNT",
            "0",
            "BATON__CLUSTER__SHARD_COUNT: cluster.shard_count is 0: expected a value from 1 to 4096",
        ),
        ("", "BATON__NODE__GRPC", ":7400", "BATON__NODE__GRPC: node.grpc must include a host (found `:7400`)"),
        ("", "BATON__CLOCK__TEST_START", "monday", "clock.test_start is `monday`: expected a timestamp such as"),
        ("", "BATON__DELIVERY__PROVIDERS__RELAY__PORT", "25", "delivery.providers.relay.type is missing"),
        ("[node]\nzone = eu-west\n", "", "", ":2: invalid TOML: strings must be quoted"),
        ("[node]\nzone = 01 # the first\n", "", "", ":2: invalid TOML: strings must be quoted"),
        ("[node]\nzone = \"a\nzone = 1\n", "", "", ":2: invalid TOML: invalid basic string"),
        ("\n\n[storage]\ncustomers = 'fjal'\n", "", "", ":4: storage.customers is `fjal`: expected `fjall`"),
        (
            "[delivery.providers.a]\ntype = 'webhook'\nsecret = 'x'\n",
            "",
            "",
            "delivery.providers.a.url is missing: this key is required",
        ),
        (
            "[delivery.providers.a]\ntype = 'mail'\n",
            "",
            "",
            "delivery.providers.a.type is `mail`: expected `file`, `webhook`, `call`, `smtp` or `http`",
        ),
        ("[delivery.providers]\na = 'x'\n", "", "", "delivery.providers.a is not a table"),
        (
            "[delivery.providers.a]\ntype = 'file'\npath = 'x'\nper_secnd = 1\n",
            "",
            "",
            ":4: delivery.providers.a.per_secnd is not a key of this type of provider: expected `per_second`",
        ),
    ];
    for (toml, variable, value, expected) in table {
        let error = load_with_environment(toml, &[(variable, value)]).unwrap_err();
        assert!(error.contains(expected), "{toml}{variable}: {error}");
    }
}

#[test]
fn ineffective_settings_warn_with_a_suggestion() {
    let table = [
        (RELAY.to_owned(), "delivery.providers.relay.user has no effect without `password`"),
        (
            "[delivery.providers.a]\ntype = 'call'\nhosts = ['https://API.example.com/']\n".to_owned(),
            "use `api.example.com`",
        ),
        (
            "[node]\nadvertise_peer = 'http://node-1:7401'\n".to_owned(),
            "node.advertise_peer must be `node-1:7401`, without a scheme (found `http://node-1:7401`)",
        ),
        ("[public]\nlisten = '0.0.0.0:7403'\n".to_owned(), "public.listen is set without `public.url`"),
        ("[public]\nurl = 'http://news.shop.example'\n".to_owned(), "public.url begins with `http://`"),
    ];
    for (toml, expected) in table {
        let warnings = load(&toml).unwrap().warnings();
        assert!(warnings.iter().any(|warning| warning.contains(expected)), "{toml}: {warnings:?}");
    }
    let public = "[public]\nlisten = '0.0.0.0:7403'\nurl = 'https://news.shop.example/mail/'\n";
    assert!(load(public).unwrap().warnings().is_empty(), "the public listener is meant to be exposed");
    assert!(
        load("[delivery.providers.a]\ntype = 'call'\nhosts = ['a.example', 'http://localhost:1']\n")
            .unwrap()
            .warnings()
            .is_empty()
    );
}

#[test]
fn custom_defaults_apply_and_the_environment_is_filtered() {
    let own = Config {
        telemetry: super::super::TelemetryConfig { filter: "warn".to_owned(), ..Default::default() },
        ..Config::default()
    };
    let flags = [("node.zone", "b".into())];
    let loaded = LoadedConfig::with_defaults(&own, |_| false, &flags).unwrap();
    assert_eq!((loaded.config.telemetry.filter.as_str(), loaded.config.node.zone.as_str()), ("warn", "b"));
    let variables = [("BATON__NODE__ZONE", "c"), ("BATON__STORAGE__DIR", "elsewhere")];
    let variables = variables.map(|(name, value)| (OsString::from(name), OsString::from(value)));
    let filtered = environment::read(variables, |key| key != "storage.dir");
    let mut names: Vec<&String> = filtered.names().collect();
    assert_eq!(names.pop().map(String::as_str), Some("node"));
    assert!(names.is_empty(), "the filtered key `storage.dir` is ignored");
}

#[test]
fn the_documented_three_node_files_load_with_and_without_join_settings() {
    for number in 1..=3 {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster/config/three-nodes/node-");
        let text = fs::read_to_string(format!("{file}{number}.toml")).unwrap();
        let loaded = load(&text).unwrap();
        let named = format!("node-{number}.example.internal:7401");
        assert_eq!(loaded.config.node.advertise_peer, named, "the configured address is advertised unchanged");

        let id = "0".repeat(31) + "1";
        let token = "a-token";
        let joining = text.replace("# id = \"…\"", &format!("id = \"{id}\""));
        let joining = joining.replace("# join_token = \"…\"", &format!("join_token = \"{token}\""));
        let cluster = load(&joining).unwrap().config.cluster;
        let joins = number != 1;
        assert_eq!(
            cluster.id == id && cluster.join_token.is_some(),
            joins,
            "node {number}: all nodes but the first join"
        );
    }
}
