//! What a release has stored opens whole: the data folder of a node that was killed, and a backup of it.
//!
//! `released/format-<N>.tar.gz` has both, as the release that wrote format N left them, with the node's configuration and what it said of
//! each customer.

use std::path::Path;
use std::sync::{LazyLock, Mutex};

use baton_ctl::{CliExit, CredentialArgs, Endpoints, ProcessEnv, Verb};
use clap::{Command, FromArgMatches as _, Subcommand as _};
use serde_json::{Map, Value};
use tempfile::TempDir;
use tests::caller::Caller;
use tests::curl::public_address;

use crate::harness::{Node, eventually, get};

/// The formats of which there is a data folder. A release that writes another one adds its own.
const FORMATS: [u32; 3] = [3, 7, 8];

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
    let folder = Node::folder();
    let mut tar = std::process::Command::new("tar");
    let status = tar.arg("-xzf").arg(&archive).arg("-C").arg(folder.path()).status().unwrap();
    assert!(status.success(), "{} cannot be unpacked", archive.display());
    folder
}

fn answers(folder: &Path) -> Value {
    numbers(serde_json::from_slice(&std::fs::read(folder.join("answers.json")).unwrap()).unwrap())
}

/// JSON with the same spelling of equal numbers: to JSON, `1.0` is `1`.
fn numbers(value: Value) -> Value {
    match value {
        Value::Number(number) => match number.as_f64() {
            #[expect(clippy::cast_possible_truncation, reason = "it is small and whole")]
            Some(double) if double.fract() == 0.0 && double.abs() < 1e15 => (double as i64).into(),
            _ => number.into(),
        },
        Value::Array(items) => items.into_iter().map(numbers).collect(),
        Value::Object(fields) => fields.into_iter().map(|(name, value)| (name, numbers(value))).collect(),
        other => other,
    }
}

/// Messages in the order of their ids and without their shards and the attempts, which are counted: the release listed them so.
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

/// Whether all that a release said is there, with the same values. Summaries may be reworded, and may say more.
fn includes(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => then.iter().all(|(name, then)| match (now.get(name), then) {
            (Some(Value::String(now)), Value::String(then)) if name == "summary" => {
                now == then || now.starts_with(&reworded(then))
            }
            (now, then) => now.is_some_and(|now| includes(now, then)),
        }),
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| includes(now, then))
        }
        (now, then) => now == then,
    }
}

/// Customers of a release that had no index of addresses are found by theirs.
async fn check_addresses(node: &Node, customers: &Map<String, Value>) {
    let emails = customers.iter().filter_map(|(id, known)| Some((id, known["get"]["traits"]["email"].as_str()?)));
    let emails: Vec<_> = emails.step_by(10).collect();
    assert!(emails.len() >= 3, "{emails:?}");
    for (id, email) in emails {
        let find = async || Some(node.command(&["customer", "find", email]).await).filter(|out| out.status.success());
        let found = String::from_utf8(eventually("it is indexed", find).await.stdout).unwrap();
        assert!(found.contains(&Value::from(id.as_str()).to_string()), "{id}: {found}");
    }
}

/// The figures come to have the customers of a release that kept none.
async fn check_figures(node: &Node, answers: &Value) {
    let ask = async |words: &[&str]| -> Value {
        serde_json::from_slice(&node.command(words).await.stdout).unwrap_or_default()
    };
    let whole = async || Some(ask(&["journey", "stats"]).await).filter(|stats| stats["is_partial"] == false);
    let stats = eventually("everybody is counted", whole).await;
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

/// Bounces and STOP replies come to be in the suppression list, and an old unsubscribe link still opens its page.
async fn check_opt_outs(node: &Node, opt_outs: &Value) {
    let Some(link) = opt_outs["link"].as_str() else { return };
    let bounced = opt_outs["barred"].as_array().unwrap().iter();
    for address in bounced.chain([&opt_outs["stopped"]]).map(|address| address.as_str().unwrap()) {
        let listed = async || String::from_utf8(node.command(&["suppression", "list", address]).await.stdout).unwrap();
        eventually(address, async || listed().await.contains(address).then_some(())).await;
    }
    let public = public_address(&node.sink().with_file_name("node.log"));
    let path = link.find("/unsubscribe").unwrap();
    assert_eq!(get(public, &link[path..]).await.unwrap().status, 200);
}

/// Runs a command in this process, because starting the binary for each of the many calls would take minutes.
async fn json_output(node: &Node, words: &[&str]) -> Value {
    static PARSER: LazyLock<Mutex<Command>> =
        LazyLock::new(|| Mutex::new(Verb::augment_subcommands(Command::new("baton").no_binary_name(true))));
    let matches = PARSER.lock().unwrap().try_get_matches_from_mut(words).unwrap();
    let verb = Verb::from_arg_matches(&matches).unwrap();
    let endpoints = Endpoints { urls: vec![node.endpoint().to_owned()] };
    let result = verb.run(&endpoints, &CredentialArgs::default(), &ProcessEnv::default()).await;
    let answer = result.unwrap_or_else(|failure| panic!("{words:?}: {failure}"));
    assert_eq!(answer.exit, CliExit::Success, "{words:?}");
    answer.value
}

/// The node says what the released one said.
async fn check_answers(node: &Node, answers: &Value) {
    let ask = async |words: &[&str]| numbers(json_output(node, words).await);
    let customers = answers["customers"].as_object().unwrap();
    assert!(customers.len() >= 60, "only {} customers", customers.len());
    let mut attempts = 0;
    for (id, known) in customers {
        let mut customer = ask(&["customer", "get", id]).await;
        // Releases before format 8 did not list them.
        if known["get"]["devices"].is_null() {
            customer.as_object_mut().unwrap().remove("devices");
        }
        assert_eq!(customer, known["get"], "{id}");
        let timeline = ask(&["customer", "timeline", id]).await;
        assert!(includes(&timeline, &known["timeline"]), "{id}: {timeline}\ninstead of\n{}", known["timeline"]);
        let messages = ask(&["message", "list", "--customer", id]).await;
        let messages = by_id(&messages, &mut attempts);
        let then = by_id(&known["messages"], &mut 0);
        assert!(includes(&messages, &then), "{id}: {messages}\ninstead of\n{then}");
    }
    check_addresses(node, customers).await;
    check_figures(node, answers).await;
    check_opt_outs(node, &answers["opt_outs"]).await;
    assert!(attempts >= 40, "only {attempts} attempts are known");
    assert_eq!(approvals(&ask(&["approval", "list"]).await), approvals(&answers["approvals"]));
    assert_eq!(ask(&["list"]).await, answers["documents"]);
    // Since format 8, these cover a merge, an erasure, a fit, a proposal, a catalog, segments and statistics.
    for recorded in answers["commands"].as_array().into_iter().flatten() {
        let words: Vec<_> = recorded["command"].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect();
        let output = ask(&words).await;
        // Up to format 8, a finding could include open windows.
        let then =
            recorded["output"].to_string().replace(r#""closed_windows_only":false"#, r#""closed_windows_only":true"#);
        assert!(includes(&output, &then.parse().unwrap()), "{words:?}: {output}\ninstead of\n{then}");
    }
    if let Some(erased) = answers["erased"].as_str() {
        let caller = Caller::to(node.endpoint().to_owned());
        let refusal = caller.tries(&format!("event send {erased} Returned")).await.unwrap_err();
        assert!(refusal.contains("rejected (erased)"), "{refusal}");
    }
    if let Some(sync) = answers.get("sync") {
        let is_synced = async || includes(&ask(&["sync", "list"]).await["syncs"][0], sync).then_some(());
        eventually("the sync has its members", is_synced).await;
    }
}

/// The API key that the release issued is still accepted.
async fn check_key(node: &Node, answers: &Value) {
    let Some(key) = answers["key"].as_str() else { return };
    let caller = Caller { key: Some(key.to_owned()), ..Caller::to(node.endpoint().to_owned()) };
    caller.does("event send newcomer Arrived").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_of_a_release_opens_whole() {
    for format in FORMATS {
        let folder = unpacked(format);
        let answers = answers(folder.path());
        let mut node = Node::open(folder).await;
        check_answers(&node, &answers).await;
        eventually("customers are converted", async || node.log().contains("converted customers").then_some(())).await;
        node.kill().await;
        node.start_again().await;
        check_answers(&node, &answers).await;
        check_key(&node, &answers).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_in_a_backup_of_a_release_say_what_they_said() {
    let released = unpacked(7);
    let folder = Node::folder();
    std::fs::copy(released.path().join("node.toml"), folder.path().join("node.toml")).unwrap();
    let answers = answers(released.path());
    let backup = released.path().join("backup");
    let old = Node::open(released).await;
    let new = Node::open(folder).await;
    assert!(new.command(&["restore", "--by", "tests", backup.to_str().unwrap()]).await.status.success());
    let messages = answers["customers"]
        .as_object()
        .unwrap()
        .values()
        .flat_map(|known| known["messages"]["messages"].as_array().unwrap());
    let accepted: Vec<&Value> = messages.filter(|message| message["state"] == "accepted").step_by(3).collect();
    assert!(accepted.len() >= 10, "{accepted:?}");
    for message in accepted {
        let show = ["message", "show", message["customer_id"].as_str().unwrap(), message["id"].as_str().unwrap()];
        let said = old.command(&show).await;
        let says = new.command(&show).await;
        assert!(said.status.success() && said == says, "{said:?}\n{says:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_a_release_is_restored_whole() {
    for (format, shard_count) in FORMATS.map(|format| (format, None)).into_iter().chain([(3, Some(2)), (7, Some(5))]) {
        let released = unpacked(format);
        let folder = Node::folder();
        let mut config: toml::Table =
            std::fs::read_to_string(released.path().join("node.toml")).unwrap().parse().unwrap();
        if let Some(count) = shard_count {
            config["cluster"]["shard_count"] = count.into();
        }
        std::fs::write(folder.path().join("node.toml"), config.to_string()).unwrap();
        let node = Node::open(folder).await;
        let backup = released.path().join("backup");
        let restored = node.command(&["cluster", "restore", "--by", "tests", backup.to_str().unwrap()]).await;
        assert!(restored.status.success(), "{}", String::from_utf8_lossy(&restored.stderr));
        check_answers(&node, &answers(released.path())).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_reaches_an_address_that_a_release_wrote_into_the_audit_log() {
    let node = Node::open(unpacked(8)).await;
    let operator = Caller::to(node.endpoint().to_owned());
    let is_shown = async || operator.does("cluster audit").await.contains("listed@example.com");
    assert!(is_shown().await);
    operator.does("event send holder -t email=listed@example.com").await;
    operator.does("customer erase holder --reason asked").await;
    eventually("the address is concealed", async || (!is_shown().await).then_some(())).await;
}
