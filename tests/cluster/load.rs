//! The load that runs during faults: clients that send events, a reader, and registers, which are traits whose reads
//! and writes must be linearizable.

mod client;
mod progress;
mod reader;
mod registers;

use std::sync::Arc;
use std::time::Duration;

use baton_client::{Client, ClientConfig};
use jiff::Timestamp;
use tests::waiting::eventually;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::checker::now;
use crate::fixture::is_full_run;
pub(crate) use client::{LoadClient, RetryStyle, event};
use progress::AckCounter;
use reader::LoadReader;
pub(crate) use registers::TraitRegister;

/// Clients at a time.
const CLIENTS: [RetryStyle; 3] = [RetryStyle::Patient, RetryStyle::Patient, RetryStyle::Impatient];

/// Customers whose reads and writes are checked.
const REGISTERS: usize = 2;

/// A running load. Its customers carry its name, so that no two loads share one.
pub(crate) struct BackgroundLoad {
    began: Timestamp,
    stop: watch::Sender<bool>,
    progress: Vec<Arc<AckCounter>>,
    clients: Vec<JoinHandle<LoadClient>>,
    registers: Vec<JoinHandle<TraitRegister>>,
    reader: JoinHandle<LoadReader>,
}

/// A load that has ended.
pub(crate) struct FinishedLoad {
    pub(crate) began: Timestamp,
    pub(crate) clients: Vec<LoadClient>,
    pub(crate) registers: Vec<TraitRegister>,
    pub(crate) reader: LoadReader,
}

impl BackgroundLoad {
    pub(crate) fn start(name: &str, endpoints: &[String]) -> Self {
        if let Ok(group) = std::env::var("NEXTEST_TEST_GROUP") {
            assert_eq!(group, "under-load", "put `under_load` into the name of this test");
        }
        let began = now();
        let name = name.replace(' ', "-");
        let (stop, stopped) = watch::channel(false);
        let mut progress = Vec::new();
        let mut clients = Vec::new();
        let mut registers = Vec::new();
        for (number, manner) in CLIENTS.into_iter().enumerate() {
            let client = LoadClient::new(&name, number, manner);
            progress.push(client.progress());
            clients.push(tokio::spawn(client.run(endpoints.to_vec(), stopped.clone())));
        }
        for number in 0..REGISTERS {
            let register = TraitRegister::new(&name, number);
            progress.push(register.progress());
            registers.push(tokio::spawn(register.run(endpoints.to_vec(), stopped.clone())));
        }
        let reader = LoadReader::new(format!("{name}-register-0"));
        progress.push(reader.progress());
        let reader = tokio::spawn(reader.run(endpoints.to_vec(), stopped));
        Self { began, stop, progress, clients, registers, reader }
    }

    /// Waits until each client and register had something acknowledged since this was called.
    pub(crate) async fn wait_for_progress(&self) {
        let before: Vec<usize> = self.progress.iter().map(|progress| progress.acknowledged()).collect();
        eventually("every client is served", async || {
            let now = self.progress.iter().map(|progress| progress.acknowledged());
            now.zip(&before).all(|(now, before)| now > *before).then_some(())
        })
        .await;
    }

    /// Stops the load after the faults have ended. Patient clients resend their remaining events until these are
    /// accepted.
    pub(crate) async fn stop(self, cluster: &Client) -> FinishedLoad {
        self.stop.send(true).unwrap();
        let mut clients = Vec::new();
        let mut registers = Vec::new();
        for client in self.clients {
            let mut client = client.await.unwrap();
            client.finish(cluster).await;
            clients.push(client);
        }
        for register in self.registers {
            registers.push(register.await.unwrap());
        }
        FinishedLoad { began: self.began, clients, registers, reader: self.reader.await.unwrap() }
    }
}

/// Pauses between two calls of a client. Except in a full run, the load has half its rate, to leave room for other
/// tests.
async fn pause(at_full_rate: Duration) {
    tokio::time::sleep(if is_full_run() { at_full_rate } else { 2 * at_full_rate }).await;
}

/// A client that gives up after a while.
fn cluster(endpoints: Vec<String>, give_up_after: Duration) -> Client {
    Client::connect(ClientConfig { give_up_after, ..ClientConfig::to(endpoints) }).unwrap()
}
