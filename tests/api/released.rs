//! Tests that data from earlier releases is read intact: the data directory of a killed node, and a backup of it.
//!
//! `released/format-<N>.tar.gz` has both, as a release wrote them in format N. It also has the node's configuration and
//! its responses about each customer. From format 9, it has the node's continuous archive too.
//!
//! `released/record.py` records such a file. Those of formats 3, 7, 8 and 9 tell other stories than that script, so
//! each check applies to the files that have its part of `answers.json`.

mod routes;

use std::path::Path;
use std::sync::{LazyLock, Mutex};

use baton_ctl::{CliExit, CredentialArgs, Endpoints, ProcessEnv, Verb};
use clap::{Command, FromArgMatches as _, Subcommand as _};
use serde_json::{Map, Value};
use tempfile::TempDir;
use tests::caller::TestCaller;
use tests::curl::public_address;
use tests::footer::without_footer;

use crate::harness::{NodeProcess, eventually, get};

/// Declares the tests of each format.
macro_rules! formats {
    ($($name:ident = $format:literal),*) => {$(
        mod $name {
            #[tokio::test(flavor = "multi_thread")]
            async fn data_directory_opens_intact_and_goes_on_working() {
                super::check_data_directory($format).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn backup_is_restored_intact() {
                super::check_backup($format, None).await;
            }
        }
    )*};
}

// A release with a new format adds its own.
formats! {
    format_1 = 1, format_2 = 2, format_3 = 3, format_4 = 4, format_5 = 5,
    format_6 = 6, format_7 = 7, format_8 = 8, format_9 = 9, format_10 = 10
}

/// Phrases in the summaries that the releases printed, each with its current wording.
const REWORDED: [(&str, &str); 6] = [
    ("a sender asked to attempt ", "a delivery attempt was requested for "),
    ("an attempt of ", "an attempt to send "),
    (" was refused for good", " was rejected permanently"),
    (" was reported ", " was reported as "),
    (" may be attempted", " permitted for a delivery attempt"),
    ("no message from ", "no message sent at "),
];

fn unpacked(format: u32) -> TempDir {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("api/released/format-{format}.tar.gz"));
    let directory = NodeProcess::directory();
    let mut tar = std::process::Command::new("tar");
    let status = tar.arg("-xzf").arg(&archive).arg("-C").arg(directory.path()).status().unwrap();
    assert!(status.success(), "{} cannot be unpacked", archive.display());
    directory
}

fn recorded_responses(directory: &Path) -> Value {
    normalise_numbers(serde_json::from_slice(&std::fs::read(directory.join("answers.json")).unwrap()).unwrap())
}

/// Removes the parts of statistics that a restore into other shards does not keep, such as examples of customers.
fn keep_only_counts(statistics: &mut Value) {
    match statistics {
        Value::Object(fields) => {
            fields.retain(|name, _| {
                !["customer_ids", "recipient_ids", "periods", "time", "is_adopting"].contains(&name.as_str())
            });
            fields.values_mut().for_each(keep_only_counts);
        }
        Value::Array(items) => items.iter_mut().for_each(keep_only_counts),
        _ => {}
    }
}

/// The responses to expect after restoring a cluster that had split a shard.
fn after_resharding(mut answers: Value) -> Value {
    let commands = answers["commands"].as_array_mut().unwrap().iter_mut();
    commands.filter(|recorded| recorded["command"][1] == "stats").for_each(keep_only_counts);
    answers["sync"]["state"] = "unverified".into();
    answers
}

/// The responses to expect after any restore, which retires the codes that were still available.
fn after_restore(mut answers: Value) -> Value {
    let commands = answers.get_mut("commands").and_then(Value::as_array_mut).into_iter().flatten();
    for listed in commands.filter(|recorded| recorded["command"][0] == "code") {
        let pool = &mut listed["output"]["pools"][0];
        pool["retired"] = std::mem::replace(&mut pool["available"], 0.into());
    }
    answers
}

/// JSON with the same spelling of equal numbers: to JSON, `1.0` is `1`.
fn normalise_numbers(value: Value) -> Value {
    match value {
        Value::Number(number) => match number.as_f64() {
            #[expect(clippy::cast_possible_truncation, reason = "the value is a small integer")]
            Some(double) if double.fract() == 0.0 && double.abs() < 1e15 => (double as i64).into(),
            _ => number.into(),
        },
        Value::Array(items) => items.into_iter().map(normalise_numbers).collect(),
        Value::Object(fields) => fields.into_iter().map(|(name, value)| (name, normalise_numbers(value))).collect(),
        other => other,
    }
}

/// Messages in the order of their ids and without their shards and the attempts, which are counted: the release listed
/// them so.
fn by_id(list: &Value, attempts: &mut usize) -> Value {
    let mut messages = list["messages"].as_array().unwrap().clone();
    for message in &mut messages {
        message.as_object_mut().unwrap().remove("shard");
        let known = message.as_object_mut().unwrap().remove("attempts");
        *attempts += known.map_or(0, |known| known.as_array().unwrap().len());
    }
    messages.sort_by_key(|message| message["id"].as_str().unwrap().to_owned());
    messages.into()
}

/// Approvals regardless of their shards, by which they are listed.
fn approvals(list: &Value) -> Vec<Value> {
    let mut approvals = list["approvals"].as_array().unwrap().clone();
    for approval in &mut approvals {
        approval.as_object_mut().unwrap().remove("shard");
    }
    approvals.sort_by_key(|approval| approval["id"].to_string());
    approvals
}

/// A summary that a release printed, in the current wording. Its ids, times and stored details are unchanged.
fn reworded(summary: &str) -> String {
    REWORDED.iter().fold(summary.trim_end().to_owned(), |text, (old, new)| text.replace(old, new))
}

/// Returns whether `now` contains all values of `then`. Summaries may be reworded or extended.
fn includes(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => then.iter().all(|(name, then)| match (now.get(name), then) {
            (Some(Value::String(now)), Value::String(then)) if name == "summary" => {
                now == then || now.starts_with(&reworded(then))
            }
            (Some(Value::String(now)), Value::String(then)) if name == "text" => {
                now == then || without_footer(now) == then.trim_end()
            }
            (now, then) => now.is_some_and(|now| includes(now, then)),
        }),
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| includes(now, then))
        }
        (now, then) => now == then,
    }
}

/// Asserts that customers are found by address, even if the release had no address index.
async fn check_addresses(node: &NodeProcess, customers: &Map<String, Value>) {
    let emails = customers.iter().filter_map(|(id, known)| Some((id, known["get"]["traits"]["email"].as_str()?)));
    let emails: Vec<_> = emails.step_by(customers.len() / 6).collect();
    assert!(emails.len() >= 3, "{emails:?}");
    for (id, email) in emails {
        let find = async || Some(node.command(&["customer", "find", email]).await).filter(|out| out.status.success());
        let found = String::from_utf8(eventually("it is indexed", find).await.stdout).unwrap();
        assert!(found.contains(&Value::from(id.as_str()).to_string()), "{id}: {found}");
    }
}

/// Asserts that statistics are backfilled, even if the release kept none.
async fn check_statistics(node: &NodeProcess, answers: &Value) {
    let ask =
        async |args: &[&str]| -> Value { serde_json::from_slice(&node.command(args).await.stdout).unwrap_or_default() };
    let whole = async || Some(ask(&["journey", "stats"]).await).filter(|stats| stats["is_partial"] == false);
    let stats = eventually("all customers are counted", whole).await;
    let check = ask(&["cluster", "check"]).await;
    let sum = |name: &str| stats["rows"].as_array().unwrap().iter().map(|row| row[name].as_u64().unwrap()).sum::<u64>();
    let approvals = answers["approvals"]["approvals"].as_array().unwrap().len() as u64;
    // The check also visits aliases, which the statistics leave out.
    let customers = answers["customers"].as_object().unwrap().values();
    let aliases = customers.filter_map(|known| known["get"]["aliases"].as_array()).flatten().count() as u64;
    let checked = Value::from(stats["customers"].as_u64().unwrap() + aliases);
    assert_eq!(
        [&checked, &sum("waiting").into(), &check["violations"]],
        [&check["customers"], &check["enrolments"], &Value::Null]
    );
    assert!(sum("waiting") > 0 && sum("asking") == approvals, "{stats}");
}

/// Asserts that bounces and STOP replies migrate to the suppression list, and that an old unsubscribe link still works.
async fn check_opt_outs(node: &NodeProcess, opt_outs: &Value) {
    let bounced = opt_outs["barred"].as_array().into_iter().flatten();
    for address in bounced.chain(opt_outs.get("stopped")).map(|address| address.as_str().unwrap()) {
        let listed = async || String::from_utf8(node.command(&["suppression", "list", address]).await.stdout).unwrap();
        eventually(address, async || listed().await.contains(address).then_some(())).await;
    }
    let Some(link) = opt_outs["link"].as_str() else { return };
    let public = public_address(&node.sink().with_file_name("node.log"));
    let path = link.find("/unsubscribe").unwrap();
    assert_eq!(get(public, &link[path..]).await.unwrap().status, 200);
}

/// Runs a command in this process, because starting the binary for each of the many calls would take minutes.
async fn json_output(node: &NodeProcess, args: &[&str]) -> Value {
    static PARSER: LazyLock<Mutex<Command>> =
        LazyLock::new(|| Mutex::new(Verb::augment_subcommands(Command::new("baton").no_binary_name(true))));
    let matches = PARSER.lock().unwrap().try_get_matches_from_mut(args).unwrap();
    let verb = Verb::from_arg_matches(&matches).unwrap();
    let endpoints = Endpoints { urls: vec![node.endpoint().to_owned()] };
    let result = verb.run(&endpoints, &CredentialArgs::default(), &ProcessEnv::default()).await;
    let answer = result.unwrap_or_else(|failure| panic!("{args:?}: {failure}"));
    assert_eq!(answer.exit, CliExit::Success, "{args:?}");
    answer.value
}

/// Asserts that the node's responses match those recorded from the release.
async fn check_responses(node: &NodeProcess, answers: &Value) {
    let ask = async |args: &[&str]| normalise_numbers(json_output(node, args).await);
    let customers = answers["customers"].as_object().unwrap();
    assert!(customers.len() >= 12, "only {} customers", customers.len());
    let mut attempts = 0;
    for (id, known) in customers {
        let mut customer = ask(&["customer", "get", id]).await;
        // Releases before format 8 did not report devices, and those before format 10 neither of the others.
        for field in ["devices", "identity", "permissions"] {
            if known["get"][field].is_null() {
                customer.as_object_mut().unwrap().remove(field);
            }
        }
        for enrolment in customer.get_mut("enrolments").and_then(Value::as_array_mut).into_iter().flatten() {
            assert_eq!(enrolment.as_object_mut().unwrap().remove("queued"), Some(false.into()));
        }
        assert_eq!(customer, known["get"], "{id}");
        let mut timeline = ask(&["customer", "timeline", id]).await;
        // The node applies its retention to customers whose timers an earlier release has armed for later.
        let newest = known["timeline"]["entries"][0]["number"].as_u64();
        let is_sweep = |it: &Value| it["number"].as_u64() > newest && it["routine"] == true && it["records"].is_null();
        timeline["entries"].as_array_mut().unwrap().retain(|entry| !is_sweep(entry));
        let mut recorded = known["timeline"].clone();
        // A decision that the backup lacks is made again, with this build's time zone database.
        for record in recorded["entries"][0].get_mut("records").and_then(Value::as_array_mut).into_iter().flatten() {
            record.as_object_mut().unwrap().remove("tzdb_version");
        }
        assert!(includes(&timeline, &recorded), "{id}: {timeline}\ninstead of\n{recorded}");
        let messages = ask(&["message", "list", "--customer", id]).await;
        let messages = by_id(&messages, &mut attempts);
        let then = by_id(&known["messages"], &mut 0);
        assert!(includes(&messages, &then), "{id}: {messages}\ninstead of\n{then}");
    }
    check_addresses(node, customers).await;
    check_statistics(node, answers).await;
    check_opt_outs(node, &answers["opt_outs"]).await;
    assert!(attempts >= customers.len() * 2 / 3, "only {attempts} attempts are known");
    assert_eq!(approvals(&ask(&["approval", "list"]).await), approvals(&answers["approvals"]));
    assert_eq!(ask(&["list"]).await, answers["documents"]);
    // Since format 8, these cover a merge, an erasure, a fit, a proposal, a catalog, segments and statistics.
    for recorded in answers["commands"].as_array().into_iter().flatten() {
        let args: Vec<_> = recorded["command"].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect();
        let mut output = ask(&args).await;
        // The upgrade also lists the opt-outs of profiles.
        if let Some(entries) = output.get_mut("suppressions").and_then(Value::as_array_mut) {
            entries.retain(|entry| entry["by"] != "Consent Changed" && entry["by"] != "Subscription Changed");
        }
        // Up to format 8, a finding could include open windows.
        let then =
            recorded["output"].to_string().replace(r#""closed_windows_only":false"#, r#""closed_windows_only":true"#);
        assert!(includes(&output, &then.parse().unwrap()), "{args:?}: {output}\ninstead of\n{then}");
    }
    if let Some(erased) = answers["erased"].as_str() {
        let caller = TestCaller::new(node.endpoint().to_owned());
        let refusal = caller.try_run(&format!("event send {erased} Returned")).await.unwrap_err();
        assert!(refusal.contains("rejected (erased)"), "{refusal}");
    }
    if let Some(club) = answers["club"].as_array() {
        let caller = TestCaller::new(node.endpoint().to_owned());
        let has_members = async || {
            let members = caller.post("/baton.v1.CustomerService/ListMembers", r#"{"list": "club"}"#).await.body;
            club.iter().all(|member| members.contains(&member.to_string())).then_some(())
        };
        eventually("the list is indexed", has_members).await;
    }
    check_sync(node, answers.get("sync")).await;
}

async fn check_sync(node: &NodeProcess, recorded: Option<&Value>) {
    let Some(recorded) = recorded else { return };
    let listed = async || normalise_numbers(json_output(node, &["sync", "list"]).await);
    eventually("the sync has its members", async || includes(&listed().await["syncs"][0], recorded).then_some(()))
        .await;
}

/// The API key that the release issued is still accepted.
async fn check_key(node: &NodeProcess, answers: &Value) {
    let Some(key) = answers["key"].as_str() else { return };
    let caller = TestCaller { key: Some(key.to_owned()), ..TestCaller::new(node.endpoint().to_owned()) };
    caller.run("event send newcomer Arrived").await;
}

/// The event that was stored for a parked customer is processed.
async fn check_parked(node: &NodeProcess, answers: &Value) {
    let Some(id) = answers["parked"]["customer"].as_str() else { return };
    json_output(node, &["customer", "resume", id, "--by", "tests"]).await;
    let traits = async || json_output(node, &["customer", "get", id]).await["traits"].take();
    eventually("the event is processed", async || (traits().await == answers["parked"]["traits"]).then_some(())).await;
}

/// Waiting journeys send what they would have sent in the release, and nothing to an address that had opted out.
async fn check_later_messages(node: &NodeProcess, answers: &Value) {
    let Some(later) = answers.get("later") else { return };
    json_output(node, &["cluster", "advance-clock", later["time"].as_str().unwrap(), "--by", "tests"]).await;
    let sent = std::fs::read_to_string(node.sink().with_file_name("messages.jsonl")).unwrap();
    let sent: Vec<Value> = sent.lines().map(|line| line.parse::<Value>().unwrap()["message"].take()).collect();
    for address in later["silent"].as_array().unwrap() {
        assert!(sent.iter().all(|message| message["to"] != *address), "{address} got a message");
    }
    let sorted = |messages: &[Value]| {
        let mut lines: Vec<_> = messages
            .iter()
            .map(|it| format!("{} {:?} {}", it["to"], it["text"].as_str().map(without_footer), it["body"]))
            .collect();
        lines.sort();
        lines
    };
    assert_eq!(sorted(&sent), sorted(later["messages"].as_array().unwrap()));
}

async fn check_data_directory(format: u32) {
    let directory = unpacked(format);
    let answers = recorded_responses(directory.path());
    let mut node = NodeProcess::open_gated(directory).await;
    check_responses(&node, &answers).await;
    if format < 9 {
        let shards = json_output(&node, &["cluster", "status"]).await["shards"].as_array().unwrap().len();
        let converted = || node.log().matches("all customers of the shard are in format 9").count();
        eventually("every shard is converted", async || (converted() >= shards).then_some(())).await;
    } else {
        let listed = json_output(&node, &["feed", "list"]).await;
        assert!(includes(&listed["consumers"][0], &answers["consumer"]), "{listed}");
    }
    node.kill().await;
    node.start_again().await;
    check_responses(&node, &answers).await;
    check_key(&node, &answers).await;
    check_parked(&node, &answers).await;
    check_later_messages(&node, &answers).await;
}

/// Starts an empty node with the configuration and the clock of a release, optionally with another number of shards.
async fn empty_node(released: &TempDir, shard_count: Option<u32>) -> NodeProcess {
    let directory = NodeProcess::directory();
    let mut config: toml::Table = std::fs::read_to_string(released.path().join("node.toml")).unwrap().parse().unwrap();
    if let Some(time) = recorded_responses(released.path())["time"].as_str() {
        config["clock"]["test_start"] = time.into();
    }
    if let Some(count) = shard_count {
        config["cluster"]["shard_count"] = count.into();
    }
    std::fs::write(directory.path().join("node.toml"), config.to_string()).unwrap();
    NodeProcess::open_gated(directory).await
}

async fn check_backup(format: u32, shard_count: Option<u32>) {
    let released = unpacked(format);
    let node = empty_node(&released, shard_count).await;
    let backup = released.path().join("backup");
    let operator = TestCaller::new(node.endpoint().to_owned());
    operator.run(&format!("restore {}", backup.display())).await;
    let mut answers = after_restore(recorded_responses(released.path()));
    if format == 9 {
        answers = after_resharding(answers);
    }
    // These are compared before the release, which moves the clock. Adoptions and syncs wait for it.
    for recorded in answers.get_mut("commands").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(output) = recorded["output"].as_object_mut() {
            output.remove("is_adopting");
        }
    }
    let sync = answers.as_object_mut().unwrap().remove("sync");
    check_responses(&node, &answers).await;
    operator.release_at_the_copy().await;
    operator.run("cluster check").await;
    check_sync(&node, sync.as_ref()).await;
}

/// Restores an archive, and releases the cluster. Its predecessor was killed in the given minute.
async fn check_archive(format: u32, minute: &str) {
    let released = unpacked(format);
    let node = empty_node(&released, None).await;
    let operator = TestCaller::new(node.endpoint().to_owned());
    operator.run(&format!("restore {}", released.path().join("archive").display())).await;
    // Customers adopt the newest documents, and syncs start, only after the release.
    let mut answers = after_resharding(after_restore(recorded_responses(released.path())));
    answers.as_object_mut().unwrap().remove("sync");
    check_responses(&node, &answers).await;
    operator.run(&format!("cluster advance-clock {minute}:59Z")).await;
    operator.run(&format!("cluster release --failed-at {minute}:30Z --yes")).await;
    operator.run("cluster check").await;
    check_key(&node, &answers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_in_a_released_backup_keep_their_content() {
    let released = unpacked(7);
    let answers = recorded_responses(released.path());
    let backup = released.path().join("backup");
    let new = empty_node(&released, None).await;
    let old = NodeProcess::open(released).await;
    new.restore(backup.to_str().unwrap()).await;
    let messages = answers["customers"]
        .as_object()
        .unwrap()
        .values()
        .flat_map(|known| known["messages"]["messages"].as_array().unwrap());
    let accepted: Vec<&Value> = messages.filter(|message| message["state"] == "accepted").step_by(3).collect();
    assert!(accepted.len() >= 10, "{accepted:?}");
    for message in accepted {
        let show = ["message", "show", message["customer_id"].as_str().unwrap(), message["id"].as_str().unwrap()];
        let output = old.command(&show).await;
        let says = new.command(&show).await;
        assert!(output.status.success() && output == says, "{output:?}\n{says:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn released_backup_is_restored_into_fewer_or_more_shards() {
    check_backup(3, Some(2)).await;
    check_backup(7, Some(5)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn archive_of_format_9_is_restored_intact() {
    check_archive(9, "2026-03-11T09:00").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn archive_of_format_10_is_restored_intact() {
    check_archive(10, "2026-03-04T12:00").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contact_imported_in_format_9_is_recognised_as_a_subscriber() {
    let node = NodeProcess::open(unpacked(9)).await;
    let operator = TestCaller::new(node.endpoint().to_owned());
    operator.run("event send account --trait email=kept@example.com --trait email_verified=true").await;
    let is_merged = async || {
        let customer = json_output(&node, &["customer", "get", "kept@example.com"]).await;
        (customer["customer_id"] == "account").then_some(())
    };
    eventually("the merge", is_merged).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_reaches_an_address_that_a_release_wrote_into_the_audit_log() {
    let node = NodeProcess::open(unpacked(8)).await;
    let operator = TestCaller::new(node.endpoint().to_owned());
    let is_shown = async || operator.run("cluster audit").await.contains("listed@example.com");
    assert!(is_shown().await);
    operator.run("event send holder -t email=listed@example.com").await;
    operator.run("customer erase holder --reason asked").await;
    eventually("the address is concealed", async || (!is_shown().await).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_of_inputs_from_before_format_10_is_marked_as_approximate() {
    for (format, is_approximate) in [(7, true), (10, false)] {
        let directory = unpacked(format);
        let answers = recorded_responses(directory.path());
        let (id, known) = answers["customers"].as_object().unwrap().iter().next().unwrap();
        let node = NodeProcess::open(directory).await;
        let caller = TestCaller::new(node.endpoint().to_owned());
        let sent = known["messages"]["messages"].as_array().unwrap().iter().find(|it| it["state"] == "accepted");
        let show = format!("message show {id} {}", sent.unwrap()["id"].as_str().unwrap());
        for command in [format!("journey simulate {id} --against then"), show] {
            let output = caller.run(&command).await;
            assert_eq!(output.contains("this is approximate"), is_approximate, "format {format}, {command}: {output}");
        }
        let with_current_documents = caller.run(&format!("journey simulate {id}")).await;
        assert!(!with_current_documents.contains("approximate"), "{with_current_documents}");
    }
}
