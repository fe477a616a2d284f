//! The threads on which records are read and written, so that no async worker waits for a disk.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use crossbeam_channel::{Receiver, Sender, bounded};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// The capacity of the job queue. Callers wait while it is full. Each group has only one apply job at a time, so in
/// practice this limits readers.
const JOBS_WAITING_MAX: usize = 1024;

/// A thread pool that starts blocking jobs in submission order.
#[derive(Clone)]
pub struct StorageThreads {
    inner: Arc<Inner>,
}

struct Inner {
    jobs: Mutex<Option<Sender<Job>>>,
    /// One permit per queued job, released when the job starts.
    queue_permits: Arc<Semaphore>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

struct Job {
    permit: OwnedSemaphorePermit,
    run: Box<dyn FnOnce() + Send>,
}

impl StorageThreads {
    /// Starts `count` threads, named `name-0` and so on.
    pub fn start(name: &str, count: usize) -> std::io::Result<Self> {
        let (sender, receiver) = bounded(JOBS_WAITING_MAX);
        let threads = (0..count)
            .map(|number| {
                let receiver: Receiver<Job> = receiver.clone();
                std::thread::Builder::new().name(format!("{name}-{number}")).spawn(move || work(&receiver))
            })
            .collect::<Result<Vec<_>, _>>()?;
        Ok(Self {
            inner: Arc::new(Inner {
                jobs: Mutex::new(Some(sender)),
                queue_permits: Arc::new(Semaphore::new(JOBS_WAITING_MAX)),
                threads: Mutex::new(threads),
            }),
        })
    }

    /// Runs a job on the pool and returns its result. A queued job runs to completion even if the caller stops waiting.
    pub async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Result<T, StorageJobError> {
        let permit = self.inner.queue_permits.clone().acquire_owned().await.map_err(|_| StorageJobError::Stopped)?;
        let (sender, receiver) = oneshot::channel();
        let run = Box::new(move || {
            // The caller may have stopped waiting.
            let _ = sender.send(job());
        });
        let jobs = self.inner.jobs.lock().unwrap_or_else(PoisonError::into_inner).clone();
        jobs.ok_or(StorageJobError::Stopped)?.send(Job { permit, run }).map_err(|_| StorageJobError::Stopped)?;
        receiver.await.map_err(|_| StorageJobError::Panicked)
    }

    /// Rejects new jobs, and waits until the queued jobs have run and the threads have exited.
    pub async fn stop(&self) {
        self.inner.jobs.lock().unwrap_or_else(PoisonError::into_inner).take();
        let threads = std::mem::take(&mut *self.inner.threads.lock().unwrap_or_else(PoisonError::into_inner));
        let joined = tokio::task::spawn_blocking(move || threads.into_iter().for_each(|thread| drop(thread.join())));
        // Joining cannot fail, and the panic of a job was already reported to its caller.
        let _ = joined.await;
    }
}

fn work(jobs: &Receiver<Job>) {
    for job in jobs {
        drop(job.permit);
        // A panic drops the job's result sender, which notifies the caller. The thread continues with the next job.
        if catch_unwind(AssertUnwindSafe(job.run)).is_err() {
            tracing::error!("a storage job panicked");
        }
    }
}

/// Why a storage job returned no result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StorageJobError {
    /// The threads were stopped before the job could be queued.
    #[error("the storage threads have stopped")]
    Stopped,
    /// The job panicked: see the log.
    #[error("a storage job panicked")]
    Panicked,
}

#[cfg(test)]
mod tests;
