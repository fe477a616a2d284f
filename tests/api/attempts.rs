//! Tests that a message lists each delivery attempt with its time, provider and response. Uses one node and a scripted
//! SMTP server.

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use serde_json::json;
use tokio::process::Command;

use crate::harness::{NodeProcess, ScriptedSmtpServer, accepted, apply, baton, eventually, identify, track};

const DOCUMENTS: &str = "
kind: Channel
id: email
type: email
---
kind: Channel
id: app
type: webhook
---
kind: Template
id: note
subject: A note
text: Hello
---
kind: Journey
id: letters
category: transactional
entry: {event: Wrote, key: event.properties.letter}
steps:
  - {id: note, message: {channel: email, template: note}}
---
kind: Journey
id: pings
category: transactional
entry: {event: Pinged}
steps:
  - {id: note, message: {channel: app, template: note}}
";

async fn start(relay: &ScriptedSmtpServer, delivery: &str) -> NodeProcess {
    let node = NodeProcess::start_with(&relay.sections(delivery)).await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ana", "traits", &json!({"email": "ana@shop.example"}))]).await;
    node
}

async fn list(node: &NodeProcess, request: &pb::ListMessagesRequest) -> pb::ListMessagesResponse {
    node.connection().messages().list(request.clone()).await.unwrap().into_inner()
}

/// Sends an event for `ana`, and waits until the resulting message is in `state`.
async fn message(node: &NodeProcess, event: &str, state: &str) -> pb::Message {
    accepted(node.connection(), vec![track("ana", event, event, &json!({"letter": event}))]).await;
    let request = pb::ListMessagesRequest { customer_id: "ana".to_owned(), ..Default::default() };
    let what = format!("the message is {state}");
    let ended = eventually(&what, async || {
        let messages = list(node, &request).await.messages;
        messages.into_iter().find(|message| message.state == state && !message.attempts.is_empty())
    });
    ended.await
}

fn attempt_summaries(message: &pb::Message) -> Vec<(&str, &str, &str)> {
    message.attempts.iter().map(|attempt| (&*attempt.provider, &*attempt.outcome, &*attempt.answer)).collect()
}

/// Returns the human-readable output of a CLI command.
async fn printed(node: &NodeProcess, args: &[&str]) -> String {
    let output = Command::new(baton()).args(args).args(["--endpoint", node.endpoint()]).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_attempt_shows_the_provider_response() {
    let relay = ScriptedSmtpServer::start().await;
    let node = start(&relay, "retry_wait_ms = 10").await;
    relay.script(["451 4.7.1 greylisted\u{1b}[2J\tcome back", "450 4.2.0 still"]);
    let sent = message(&node, "Wrote", "accepted").await;
    let expected = [
        ("relay", "retry", "451 4.7.1 greylisted [2J come back"),
        ("relay", "retry", "450 4.2.0 still"),
        ("relay", "accepted", "250 2.0.0 Ok: queued as 4F1"),
    ];
    assert_eq!(attempt_summaries(&sent), expected);
    let times: Vec<_> = sent.attempts.iter().map(|attempt| instant::from_pb(attempt.time.unwrap()).unwrap()).collect();
    assert!(times.is_sorted() && sent.attempts[2].time == sent.state_time, "{times:?}");

    let subject = Some(Subject::Message(sent.id.clone()));
    let request = pb::ExplainRequest { customer_id: "ana".to_owned(), subject, ..Default::default() };
    let explained = node.connection().customers().explain(request).await.unwrap().into_inner();
    assert_eq!(explained.message, Some(pb::Message { shard: None, ..sent.clone() }));
    for args in [&["customer", "explain", "ana", "--message", &sent.id][..], &["message", "list"]] {
        let text = printed(&node, args).await;
        assert!(!text.contains('\u{1b}'), "{text:?}");
        for ((provider, _, answer), time) in expected.iter().zip(&times) {
            let line = text.lines().find(|line| line.contains(&format!("{provider}: {answer}")));
            assert!(line.is_some_and(|line| line.contains(&time.to_string())), "{answer} at {time} is not in\n{text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_did_not_arrive_says_why_in_the_list() {
    let relay = ScriptedSmtpServer::start().await;
    let node = start(&relay, "retry_wait_ms = 10\nattempts_max = 2").await;
    for (answers, state, reason) in [
        (&["451 4.3.0 a bad day", "452 4.3.1 the disk is full"][..], "dead", "provider"),
        (&["550 5.6.0 what a mail"], "failed", "provider"),
        (&["550 5.1.1 no such user"], "failed", "unreachable"),
    ] {
        relay.script(answers.iter().copied());
        accepted(
            node.connection(),
            vec![track("ana", answers[0], "Wrote", &json!({"letter": format!("{state}-{reason}")}))],
        )
        .await;
        let request = pb::ListMessagesRequest { state: state.to_owned(), ..Default::default() };
        let answer = answers.last().unwrap();
        let ended = eventually(state, async || {
            list(&node, &request).await.messages.into_iter().find(|message| message.detail == *answer)
        });
        let ended = ended.await;
        assert_eq!((&*ended.reason, ended.attempts.len()), (reason, answers.len()));
        let text = printed(&node, &["message", "list", "--state", state]).await;
        assert!(text.lines().any(|line| line.ends_with(&format!("relay: {answer}"))), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn list_explains_why_no_provider_was_called() {
    let node = start(&ScriptedSmtpServer::start().await, "retry_wait_ms = 10").await;
    let waits = message(&node, "Pinged", "released").await;
    let why = "channel `app` has no provider on this node";
    assert_eq!(attempt_summaries(&waits), [("", "not_asked", why)]);
    assert!(printed(&node, &["message", "list"]).await.contains(&format!("no provider was called: {why}")));
}

#[tokio::test(flavor = "multi_thread")]
async fn customer_messages_are_paged_stably_newest_first() {
    let node = start(&ScriptedSmtpServer::start().await, "").await;
    let write = async |ids: std::ops::Range<u32>| {
        for id in ids {
            let id = format!("w{id}");
            accepted(node.connection(), vec![track("ana", &id, "Wrote", &json!({"letter": id}))]).await;
        }
    };
    write(0..5).await;
    let mut request = pb::ListMessagesRequest { customer_id: "ana".to_owned(), page_size: 2, ..Default::default() };
    let decided = |message: &pb::Message| instant::from_pb(message.decide_time.unwrap()).unwrap();
    let mut read = list(&node, &request).await;
    let mut messages = std::mem::take(&mut read.messages);
    // These messages are newer than everything on the remaining pages.
    write(5..8).await;
    while !read.next_page_token.is_empty() {
        request.page_token = read.next_page_token;
        read = list(&node, &request).await;
        messages.append(&mut read.messages);
    }
    assert_eq!(messages.len(), 5);
    assert!(messages.iter().map(decided).rev().is_sorted_by(|one, other| one <= other), "{messages:?}");
}
