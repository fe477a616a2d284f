//! A runtime with threads of its own, for work that must neither delay API calls nor wait for them.

use std::io;
use std::num::NonZero;

use tokio::runtime::{Builder, Handle, Runtime};

/// The threads of one kind of work. Dropping this stops them.
pub(crate) struct ThreadPool {
    runtime: Option<Runtime>,
    handle: Handle,
}

impl ThreadPool {
    pub(super) fn start(name: &str, cores_per_thread: usize) -> io::Result<Self> {
        let threads = std::thread::available_parallelism().map_or(1, NonZero::get).div_ceil(cores_per_thread);
        let runtime = Builder::new_multi_thread().worker_threads(threads).thread_name(name).enable_all().build()?;
        let handle = runtime.handle().clone();
        Ok(Self { runtime: Some(runtime), handle })
    }

    /// Returns the handle for spawning tasks on these threads.
    pub(super) fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for ThreadPool {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // This may be an async worker, which must not wait.
            runtime.shutdown_background();
        }
    }
}
