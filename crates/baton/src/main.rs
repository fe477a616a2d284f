//! The `baton` binary. It parses the command line, runs one command and exits with that command's exit code.
//!
//! * [`BatonCli`] is the command line. [`arguments`] parses it, and [`help`] groups its commands under headings.
//! * [`commands`] has the commands that run or configure a node. Those that call the API are in `baton-ctl`.
//! * [`demo`] replays purchases through the example journeys on a temporary cluster.
//!
//! This crate only wires the others together, and no other crate may depend on it.

mod arguments;
mod commands;
mod demo;
mod help;
mod program;

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use tikv_jemallocator::Jemalloc;
use tokio::runtime::Runtime;

use program::BatonCli;

/// A decision is many small allocations on one thread that are freed on another; the system's allocator takes a quarter
/// of a node's time for them. jemalloc reuses the block that a thread freed last, which is still in the CPU's cache.
#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// How long abandoned tasks may delay the exit.
const SHUTDOWN_WAIT_MAX: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    let program = BatonCli::from_command_line();
    let exit = match runtime() {
        Ok(runtime) => {
            let exit = runtime.block_on(program.run());
            // The threads of a failed node may be blocked on its disk for ever.
            runtime.shutdown_timeout(SHUTDOWN_WAIT_MAX);
            exit
        }
        Err(error) => {
            let advice = "raise the limit on the number of threads";
            Err(baton_ctl::CliError::new(baton_ctl::CliExit::Failed, format!("cannot start threads: {error}"), advice))
        }
    };
    let exit = exit.unwrap_or_else(|failure| {
        // There is nowhere to report a failed write.
        let _ = writeln!(std::io::stderr(), "{failure}");
        failure.exit
    });
    ExitCode::from(exit.code())
}

/// Builds the runtime for network I/O. It gets half of the cores, because a node decides and writes on separate
/// threads. With one worker per core, idle workers wake each other, which is most of an idle node's CPU use.
fn runtime() -> std::io::Result<Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    // Poll the global queue first, because it has the tasks that shards wake. By default it is polled only
    // occasionally, and a response would wait behind a campaign's delivery attempts.
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores.div_ceil(2))
        .global_queue_interval(1)
        .enable_all()
        .build()
}
