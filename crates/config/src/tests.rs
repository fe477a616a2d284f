//! Checks `docs/reference/configuration.md` against the code: every key with its default and range, and no other key.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use serde_json::Value;

use super::{ChannelConfig, Config, LoadedConfig};

const PAGE: &str = include_str!("../../../docs/reference/configuration.md");

/// Every type of provider, with its required keys.
const PROVIDERS: &[(&str, &[&str])] = &[
    ("file", &["path = 'messages.jsonl'"]),
    ("webhook", &["url = 'http://127.0.0.1:9/'", "secret = 'whsec_c2VjcmV0'"]),
    ("call", &["hosts = []"]),
    ("smtp", &["host = 'localhost'", "port = 25", "from = 'a@example.com'"]),
    ("http", &["recipe = 'twilio'"]),
];

/// A row of a table `Key | Default | Description`.
struct DocumentedKey {
    /// The heading above the table, without Markdown syntax.
    heading: &'static str,
    key: &'static str,
    default: &'static str,
    meaning: &'static str,
}

fn rows() -> Vec<DocumentedKey> {
    let mut heading = "";
    let mut rows = Vec::new();
    for line in PAGE.lines() {
        if line.starts_with('#') {
            heading = line.trim_matches(['#', ' ', '`']);
        }
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        if let [key, default, meaning] = cells[..]
            && key.starts_with('`')
        {
            rows.push(DocumentedKey { heading, key: key.trim_matches('`'), default, meaning });
        }
    }
    rows
}

fn load(toml: &str) -> Result<Config, String> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(toml.as_bytes()).unwrap();
    LoadedConfig::load(Some(file.path()), &[]).map(|loaded| loaded.config).map_err(|error| error.to_string())
}

fn provider(kind: &str, keys: &[&str]) -> String {
    format!("[delivery.providers.one]\ntype = '{kind}'\n{}\n", keys.join("\n"))
}

/// Compares keys and defaults of the code with those of the rows below some headings.
fn compare(code: &BTreeSet<(String, String)>, is_selected: impl Fn(&DocumentedKey) -> bool) {
    // If a key is listed twice, the later default wins.
    let page: BTreeMap<_, _> = rows().into_iter().filter(is_selected).map(|row| (row.key, row.default)).collect();
    let page: BTreeSet<_> = page.into_iter().map(|(key, default)| (key.to_owned(), default.to_owned())).collect();
    let missing: Vec<_> = code.difference(&page).collect();
    let unknown: Vec<_> = page.difference(code).collect();
    assert!(missing.is_empty() && unknown.is_empty(), "the page lacks {missing:?}, the code does not know {unknown:?}");
}

fn format_as_documented(value: &Value) -> String {
    if value.is_null() { "none".to_owned() } else { format!("`{value}`") }
}

#[test]
fn the_page_has_every_key_with_its_default_and_no_other() {
    let config = serde_json::to_value(Config::default()).unwrap();
    let mut code = BTreeSet::new();
    for (section, keys) in config.as_object().unwrap() {
        let keys = keys.as_object().unwrap().iter();
        code.extend(keys.map(|(key, default)| (format!("{section}.{key}"), format_as_documented(default))));
    }
    compare(&code, |row| row.key.contains('.'));
}

/// The other tests show that the page has exactly the keys of the code.
#[test]
fn no_released_key_has_gone() {
    let name = |row: DocumentedKey| {
        if row.key.contains('.') { row.key.to_owned() } else { format!("{}: {}", row.heading, row.key) }
    };
    baton_testkit::released::assert_still_offered("configuration.txt", rows().into_iter().map(name));
}

#[test]
fn the_page_has_every_type_of_provider_with_its_keys() {
    let known = load(&provider("none", &[])).unwrap_err();
    let types: Vec<&str> = PROVIDERS.iter().map(|(kind, _)| *kind).collect();
    assert!(known.ends_with(&format!("expected {}", baton_journey::suggestions::one_of(&types))), "{known}");

    for (kind, required) in PROVIDERS {
        let config = load(&provider(kind, required)).unwrap();
        let is_required =
            |key: &str| key == "type" || required.iter().any(|line| line.starts_with(&format!("{key} =")));
        let provider = serde_json::to_value(&config.delivery.providers["one"]).unwrap();
        let keys = provider.as_object().unwrap().iter();
        let default = |key, value| if is_required(key) { "required".to_owned() } else { format_as_documented(value) };
        let code = keys.map(|(key, value)| (key.clone(), default(key, value))).collect();
        compare(&code, |row| [*kind, "Providers"].contains(&row.heading));
    }
    let channel = serde_json::to_value(ChannelConfig { providers: Vec::new() }).unwrap();
    let keys = channel.as_object().unwrap().keys();
    compare(&keys.map(|key| (key.clone(), "required".to_owned())).collect(), |row| row.heading == "Channels");
}

#[test]
fn keys_documented_as_required_are_required() {
    for (kind, required) in PROVIDERS {
        for left_out in *required {
            let others: Vec<&str> = required.iter().copied().filter(|line| line != left_out).collect();
            let error = load(&provider(kind, &others)).unwrap_err();
            assert!(error.contains("is missing"), "{kind} without {left_out}: {error}");
        }
    }
}

#[test]
fn documented_ranges_match_the_checks() {
    let number = |word: &str| word.trim_end_matches(['.', ';', ':']).replace(',', "");
    let mut ranges = 0;
    for row in rows() {
        let words: Vec<&str> = row.meaning.split(' ').collect();
        let range = words.windows(3).filter(|words| words[1] == "to").map(|words| (number(words[0]), number(words[2])));
        for (least, most) in range.filter(|(least, most)| least.parse::<f64>().is_ok() && most.parse::<f64>().is_ok()) {
            let beyond = most.parse::<u64>().unwrap() + 1;
            let toml = match row.key.split_once('.') {
                Some((section, key)) => format!("[{section}]\n{key} = {beyond}\n"),
                None => provider("file", &["path = 'messages.jsonl'", &format!("{} = {beyond}", row.key)]),
            };
            let error = load(&toml).unwrap_err();
            assert!(error.ends_with(&format!("expected a value from {least} to {most}")), "{}: {error}", row.key);
            ranges += 1;
        }
    }
    assert!(ranges > 20, "{ranges} ranges were found on the page");
}

#[test]
fn the_examples_of_the_page_load() {
    let examples = PAGE.split("```toml\n").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    let configs: Vec<Config> = examples.map(|example| load(example).unwrap()).collect();
    assert_eq!(configs.len(), 2);
    assert_eq!(configs[0].cluster.fallback_zone, "Europe/Berlin");
    assert_eq!((configs[1].delivery.providers.len(), configs[1].delivery.channels.len()), (2, 2));
}

#[test]
fn attempts_outlive_a_weekend_without_a_provider() {
    let actors = Config::default().actors();
    let waits = std::iter::successors(Some(actors.retry_wait), |wait| Some(actors.retry_wait_max.min(*wait * 2)));
    let hours = waits.take(actors.attempts_max as usize - 1).sum::<std::time::Duration>().as_secs() / 3_600;
    assert!(hours >= 64, "{hours} hours");
}

#[test]
fn the_page_has_every_key_of_secrets_and_connections() {
    let required = ["secret", "type", "servers"];
    let toml = "[sources]\nsecrets.one.secret = 's'\nconnections.one = {type = 'nats', servers = ['localhost:4222']}";
    let sources = serde_json::to_value(load(toml).unwrap().sources).unwrap();
    for (table, heading) in [("secrets", "Webhook secrets"), ("connections", "Connections")] {
        let default = |key: &str, value| {
            if required.contains(&key) { "required".to_owned() } else { format_as_documented(value) }
        };
        let keys = sources[table]["one"].as_object().unwrap().iter();
        compare(&keys.map(|(key, value)| (key.clone(), default(key, value))).collect(), |row| row.heading == heading);
    }
}

#[test]
fn a_connection_that_would_never_work_is_refused_without_its_secret() {
    for (keys, key, words) in [
        ("servers = []", "servers", "is empty"),
        ("servers = ['ada:s3cret@localhost:4222']", "servers", "contains credentials"),
        ("servers = ['localhost']", "servers", "port"),
        ("servers = ['a:1'], password = 's3cret'", "password", "must be set together"),
        ("servers = ['a:1'], user = 'ada', password = 's3cret', token = 's3cret'", "user", "set only one of the three"),
        ("servers = ['a:1'], security = 'plaintext', ca = 'ca.pem'", "security", "set it to `tls`"),
        ("servers = ['a:1'], group = 'baton'", "group", "applies only to Kafka"),
    ] {
        let error = load(&format!("[sources.connections]\nshop = {{type = 'nats', {keys}}}")).unwrap_err();
        let is_reported = error.contains(&format!("sources.connections.shop.{key}")) && error.contains(words);
        assert!(is_reported && !error.contains("s3cret"), "{error}");
    }
}

#[test]
fn a_weak_or_ambiguous_secret_is_refused_without_repeating_it() {
    let secret = format!("secret = 'baton_{}'", "s3cret".repeat(6));
    for (toml, expected) in [
        ("keys.a = {roles = [], secret = 'baton_s3cret'}".to_owned(), "keys.a.secret must be `baton_` and at least 32"),
        (format!("keys.a = {{roles = [], {secret}, previous = 's3cret'}}"), "keys.a.previous must be"),
        (format!("keys.a = {{roles = ['root'], {secret}}}"), "unknown role `root`"),
        (format!("keys.'a (socket)' = {{roles = [], {secret}}}"), "invalid name"),
        (format!("keys.a = {{roles = [], {secret}}}\nkeys.b = {{roles = [], {secret}}}"), "also a secret of keys.a"),
        ("cluster = {bootstrap = true, join_token = 's3cret'}".to_owned(), "at least 32 random characters"),
        (format!("cluster = {{bootstrap = true, seeds = ['a:1'], join_token = '{:032}'}}", 1), "at least three"),
        ("telemetry.otlp_endpoint = 'http://ada:s3cret@collector'".to_owned(), "contains credentials"),
    ] {
        let error = load(&toml).unwrap_err();
        assert!(error.contains(expected) && !error.contains("s3cret"), "{error}");
    }
}
