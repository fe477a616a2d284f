//! Whoever asks why a message did not arrive gets the reason: each attempt with its time, who was asked and what they answered.

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use serde_json::json;
use tokio::process::Command;

use crate::harness::{Node, Relay, accepted, apply, baton, eventually, identify, track};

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

async fn start(relay: &Relay, delivery: &str) -> Node {
    let node = Node::start_with(&relay.sections(delivery)).await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![identify("ana", "traits", &json!({"email": "ana@shop.example"}))]).await;
    node
}

async fn list(node: &Node, request: &pb::ListMessagesRequest) -> pb::ListMessagesResponse {
    node.connection().messages().list(request.clone()).await.unwrap().into_inner()
}

/// Has something happen to ana, and waits until the only message that follows is in that state.
async fn message(node: &Node, event: &str, state: &str) -> pb::Message {
    accepted(node.connection(), vec![track("ana", event, event, &json!({"letter": event}))]).await;
    let request = pb::ListMessagesRequest { customer_id: "ana".to_owned(), ..Default::default() };
    let what = format!("the message is {state}");
    let ended = eventually(&what, async || {
        let messages = list(node, &request).await.messages;
        messages.into_iter().find(|message| message.state == state && !message.attempts.is_empty())
    });
    ended.await
}

fn told(message: &pb::Message) -> Vec<(&str, &str, &str)> {
    message.attempts.iter().map(|attempt| (&*attempt.provider, &*attempt.outcome, &*attempt.answer)).collect()
}

/// What a verb prints for people.
async fn printed(node: &Node, words: &[&str]) -> String {
    let output = Command::new(baton()).args(words).args(["--endpoint", node.endpoint()]).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_attempt_is_told_with_what_was_answered() {
    let relay = Relay::start().await;
    let node = start(&relay, "retry_wait_ms = 10").await;
    relay.answer(["451 4.7.1 greylisted\u{1b}[2J\tcome back", "450 4.2.0 still"]);
    let sent = message(&node, "Wrote", "accepted").await;
    let expected = [
        ("relay", "retry", "451 4.7.1 greylisted [2J come back"),
        ("relay", "retry", "450 4.2.0 still"),
        ("relay", "accepted", "250 2.0.0 Ok: queued as 4F1"),
    ];
    assert_eq!(told(&sent), expected);
    let times: Vec<_> = sent.attempts.iter().map(|attempt| instant::from_pb(attempt.time.unwrap()).unwrap()).collect();
    assert!(times.is_sorted() && sent.attempts[2].time == sent.state_time, "{times:?}");

    let subject = Some(Subject::Message(sent.id.clone()));
    let request = pb::ExplainRequest { customer_id: "ana".to_owned(), subject, ..Default::default() };
    let explained = node.connection().customers().explain(request).await.unwrap().into_inner();
    assert_eq!(explained.message, Some(pb::Message { shard: None, ..sent.clone() }));
    for words in [&["customer", "explain", "ana", "--message", &sent.id][..], &["message", "list"]] {
        let text = printed(&node, words).await;
        assert!(!text.contains('\u{1b}'), "{text:?}");
        for ((provider, _, answer), time) in expected.iter().zip(&times) {
            let line = text.lines().find(|line| line.contains(&format!("{provider}: {answer}")));
            assert!(line.is_some_and(|line| line.contains(&time.to_string())), "{answer} at {time} is not in\n{text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_did_not_arrive_says_why_in_the_list() {
    let relay = Relay::start().await;
    let node = start(&relay, "retry_wait_ms = 10\nattempts_max = 2").await;
    for (answers, state, reason) in [
        (&["451 4.3.0 a bad day", "452 4.3.1 the disk is full"][..], "dead", "provider"),
        (&["550 5.6.0 what a mail"], "failed", "provider"),
        (&["550 5.1.1 no such user"], "failed", "unreachable"),
    ] {
        relay.answer(answers.iter().copied());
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
async fn where_nobody_could_be_asked_the_list_says_why() {
    let node = start(&Relay::start().await, "retry_wait_ms = 10").await;
    let waits = message(&node, "Pinged", "released").await;
    let why = "channel `app` has no provider on this node";
    assert_eq!(told(&waits), [("", "not_asked", why)]);
    assert!(printed(&node, &["message", "list"]).await.contains(&format!("no provider was called: {why}")));
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_a_customer_come_newest_first_on_pages_that_stay() {
    let node = start(&Relay::start().await, "").await;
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
    // What comes now is newer than all of the next pages.
    write(5..8).await;
    while !read.next_page_token.is_empty() {
        request.page_token = read.next_page_token;
        read = list(&node, &request).await;
        messages.append(&mut read.messages);
    }
    assert_eq!(messages.len(), 5);
    assert!(messages.iter().map(decided).rev().is_sorted_by(|one, other| one <= other), "{messages:?}");

    // A token of the release before: everything behind an id, in the order of ids.
    let first = messages.iter().min_by_key(|message| &message.id).unwrap();
    request.page_token = token("ana", &format!("{} {} ana", first.shard.unwrap(), first.id));
    request.page_size = 100;
    let behind = list(&node, &request).await.messages;
    assert!(behind.is_sorted_by_key(|message| message.id.clone()));
    assert!(behind.iter().all(|message| message.id > first.id) && behind.len() >= 4, "{behind:?}");
}

/// A page token as the release before made it: the place in hexadecimal digits, then FNV-1a over the list and the place.
fn token(customer: &str, place: &str) -> String {
    let list = format!("messages {customer}\0\0\0\0{place}");
    let sum = list.bytes().fold(0x811c_9dc5_u32, |sum, byte| (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    place.bytes().map(|byte| format!("{byte:02x}")).chain([format!("{sum:08x}")]).collect()
}
