//! The `baton` binary. It parses the command line, runs one command and exits with that command's exit code.
//!
//! * [`Program`] is the command line. [`arguments`] parses it, and [`help`] groups its commands under headings.
//! * [`commands`] has the commands that run or configure a node. Those that call the API are in `baton-ctl`.
//! * [`demo`] and [`mod@bench`] run their workloads on a temporary cluster, which [`nodes`] starts.
//!
//! This crate only wires the others together, and no other crate may depend on it.

mod arguments;
mod bench;
mod commands;
mod demo;
mod help;
mod nodes;
mod program;

use std::io::Write;
use std::process::ExitCode;
use std::time::Duration;

use tikv_jemallocator::Jemalloc;
use tokio::runtime::Runtime;

use program::Program;

/// A decision is many small allocations on one thread that are freed on another; the system's allocator takes a quarter of a
/// node's time for them. jemalloc reuses the block that a thread freed last, which is still in the CPU's cache.
#[global_allocator]
static ALLOCATOR: Jemalloc = Jemalloc;

/// How long threads may take to end what nobody waits for any more.
const LET_GO_MAX: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    let program = Program::from_command_line();
    let exit = match runtime() {
        Ok(runtime) => {
            let exit = runtime.block_on(program.run());
            // What is left of a node that failed may wait for its disk for ever.
            runtime.shutdown_timeout(LET_GO_MAX);
            exit
        }
        Err(error) => {
            let advice = "raise the limit on the number of threads";
            Err(baton_ctl::Failure::new(baton_ctl::Exit::Failed, format!("cannot start threads: {error}"), advice))
        }
    };
    let exit = exit.unwrap_or_else(|failure| {
        // Nobody is left to be told if this fails.
        let _ = writeln!(std::io::stderr(), "{failure}");
        failure.exit
    });
    ExitCode::from(exit.code())
}

/// Threads for what waits for the network: half of the cores, as a node decides and writes on threads of its own. With one for
/// each core, threads that find nothing to do wake each other, which is most of what an idle node costs.
fn runtime() -> std::io::Result<Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    // What shards wake comes first. By default it is looked at now and then, and an answer would wait behind a campaign's attempts.
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores.div_ceil(2))
        .global_queue_interval(1)
        .enable_all()
        .build()
}
