//! `kill -9` at random moments: nothing that was acknowledged is ever missing, and nothing happens twice.
//!
//! Several clients send batches and streams without pause, to a node that delivers to a file, a webhook receiver and a
//! mail catcher. Whatever was not acknowledged is sent again after the restart under the same message ids, or never;
//! and part of it a second time while the first try is in flight. At the end the API, the sinks and the model of the
//! clients must agree. `clock` does the same to a node whose customer time is being stepped.

mod arrivals;
mod batches;
mod checker;
mod client;
mod clock;
mod kills;
mod streams;

use std::time::Duration;

use baton_providers::sink::ScriptedResponse;
use tests::enrolments::{self, TEMPLATE};

use crate::harness::{FILE_SINK, NodeProcess, TestSinks, accepted, apply};
use arrivals::SinkMessages;
use checker::CrashChecker;
use client::{CrashClient, SendMode};
use kills::KillSchedule;

/// The default number of rounds. Each ends with a kill.
const ROUNDS: usize = 20;

/// Clients at a time.
const CLIENTS: [SendMode; 4] = [SendMode::Batches, SendMode::Stream, SendMode::Batches, SendMode::Stream];

/// The minimum number of enrolments per client for a run to be meaningful.
const ENROLMENTS_MIN: usize = 50;

/// The longest round: long enough for timers and checkpoints to happen in some and to be cut short in others.
const ROUND_MAX: Duration = Duration::from_millis(900);

/// In each round, the webhook receiver accepts one message with a late response, and one without any.
const WEBHOOK_FAULTS: [ScriptedResponse; 2] =
    [ScriptedResponse::AcceptAndStall(Duration::from_millis(200)), ScriptedResponse::AcceptAndHangUp];

/// What clients send: one event per channel of [`documents`].
const EVENTS: [&str; 3] = ["Asked by file", "Asked by push", "Asked by email"];

fn documents() -> String {
    let [file, push, email] = EVENTS;
    let channels = [("app", "webhook", file), ("push", "webhook", push), ("email", "email", email)];
    let documents = channels.map(|(channel, kind, event)| enrolments::documents(channel, kind, event));
    [TEMPLATE.to_owned(), documents.concat()].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_at_any_moment_lose_nothing_and_repeat_nothing() {
    let mut kills = KillSchedule::planned("kills_at_any_moment", ROUNDS);
    println!("{}", kills.replay_hint);
    let sinks = TestSinks::start().await;
    let mut node = NodeProcess::start_with(&format!("{FILE_SINK}{}", sinks.sections("push"))).await;
    apply(&node, &documents()).await;
    let clients = CLIENTS.iter().enumerate().map(|(number, way)| CrashClient::new(number, *way, kills.seed));
    let mut clients: Vec<CrashClient> = clients.collect();
    for client in &clients {
        accepted(node.connection(), client.introductions()).await;
    }
    for _ in 0..kills.rounds {
        sinks.webhook.script(WEBHOOK_FAULTS);
        let connection = node.connection().clone();
        let another = node.another_connection().await;
        let running = clients.drain(..).map(|client| tokio::spawn(client.run(connection.clone(), another.clone())));
        let running: Vec<_> = running.collect();
        kills.wait_for_next(ROUND_MAX).await;
        node.kill().await;
        for client in running {
            clients.push(client.await.unwrap());
        }
        node.start_again().await;
    }
    println!("{}", check(&node, &sinks, clients).await);
}

/// Compares the clients' records with the node and the sinks, and returns a summary line.
async fn check(node: &NodeProcess, sinks: &TestSinks, clients: Vec<CrashClient>) -> String {
    let mut verdict = CrashChecker::default();
    for mut client in clients {
        client.finish(node.connection()).await;
        verdict.check_client(node, &client).await;
    }
    verdict.check_arrivals(&SinkMessages::read(node, sinks));
    let checked = node.command(&["cluster", "check"]).await;
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stdout));
    verdict.check_coverage(CLIENTS.len() * ENROLMENTS_MIN)
}
