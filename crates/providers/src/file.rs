//! A provider that appends one JSON line per attempt to a file, for trying out Baton and for tests.
//!
//! An attempt is accepted only when its line is durable. One thread appends all waiting lines and syncs once. A line
//! torn by a crash is terminated with a newline when the file is reopened, and never removed: it is evidence of an
//! unacknowledged attempt, and [`read`] counts it separately.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::thread;

use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome};
use futures::future::BoxFuture;
use tokio::sync::{mpsc, oneshot};

mod line;

pub use line::{FileAttempt, FileAttempts, read};

/// The capacity of the writer thread's queue. When it is full, callers wait, and their own concurrency limit stops them
/// from starting more attempts.
const QUEUE_CAPACITY: usize = 1024;

/// Appends attempts to one file.
#[derive(Debug)]
pub struct FileSink {
    name: String,
    queue: mpsc::Sender<PendingLine>,
}

/// The file of a [`FileSink`] cannot be opened.
#[derive(Debug, thiserror::Error)]
#[error("cannot append to `{}`", path.display())]
pub struct OpenFileError {
    /// The file.
    path: PathBuf,
    /// The underlying I/O error.
    #[source]
    source: io::Error,
}

struct PendingLine {
    line: Vec<u8>,
    done: oneshot::Sender<ProviderOutcome>,
}

impl FileSink {
    /// Opens the file, makes it if it is missing, and starts its writing thread, which ends when the sink is dropped.
    pub fn open(name: &str, path: &Path) -> Result<Self, OpenFileError> {
        let failed = |source| OpenFileError { path: path.to_owned(), source };
        let file = open_for_append(path).map_err(failed)?;
        let (queue, pending) = mpsc::channel(QUEUE_CAPACITY);
        thread::Builder::new()
            .name(format!("file-sink-{name}"))
            .spawn(move || write_until_closed(file, pending))
            .map_err(failed)?;
        Ok(Self { name: name.to_owned(), queue })
    }
}

impl Provider for FileSink {
    fn name(&self) -> &str {
        &self.name
    }

    fn changes_lists(&self) -> bool {
        true
    }

    fn is_remote(&self) -> bool {
        false
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move {
            let (done, outcome) = oneshot::channel();
            let line = line::write(&delivery);
            if self.queue.send(PendingLine { line, done }).await.is_err() {
                return ProviderOutcome::RetryLater {
                    reason: "the file writer thread has stopped".to_owned(),
                    after: None,
                };
            }
            outcome
                .await
                .unwrap_or_else(|_| ProviderOutcome::Unknown { reason: "the file writer thread stopped".to_owned() })
        })
    }
}

/// Opens the file and terminates a line that a crash left incomplete.
fn open_for_append(path: &Path) -> io::Result<File> {
    let mut file = OpenOptions::new().create(true).read(true).append(true).open(path)?;
    if file.metadata()?.is_file() && file.seek(SeekFrom::End(0))? > 0 {
        file.seek(SeekFrom::End(-1))?;
        let mut last = [0];
        file.read_exact(&mut last)?;
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
    }
    Ok(file)
}

fn write_until_closed(mut file: File, mut pending: mpsc::Receiver<PendingLine>) {
    let mut batch = Vec::with_capacity(QUEUE_CAPACITY);
    while pending.blocking_recv_many(&mut batch, QUEUE_CAPACITY) > 0 {
        let bytes: Vec<u8> = batch.iter().flat_map(|pending| pending.line.iter().copied()).collect();
        let outcome = append(&mut file, &bytes);
        for pending in batch.drain(..) {
            // The caller may have stopped waiting.
            let _ = pending.done.send(outcome.clone());
        }
    }
}

/// Appends and syncs. On failure, removes the partial write so that the next batch starts on a new line.
fn append(file: &mut File, bytes: &[u8]) -> ProviderOutcome {
    let length = file.metadata().map(|metadata| metadata.len());
    if let Err(error) = file.write_all(bytes) {
        let taken_back = length.and_then(|length| file.set_len(length));
        let reason = format!("cannot write: {error}");
        return match taken_back {
            Ok(()) => ProviderOutcome::RetryLater { reason, after: None },
            Err(_) => ProviderOutcome::Unknown { reason },
        };
    }
    match file.sync_data() {
        Ok(()) => ProviderOutcome::Accepted { provider_message_id: None },
        Err(error) => ProviderOutcome::Unknown { reason: format!("cannot sync: {error}") },
    }
}

#[cfg(test)]
mod tests;
