//! A clock for tests of timeouts over real sockets, which a busy machine cannot make jump.

use std::time::Duration;

const STEP: Duration = Duration::from_millis(1);

/// Pauses the clock of this single-threaded runtime, and advances it by one step whenever all tasks are idle.
///
/// Time in which the process waits for a core does not count. Pausing alone would not do: tokio would skip to the next
/// timeout while a response is still in a socket.
pub fn advance_while_idle() {
    tokio::time::pause();
    tokio::spawn(async {
        loop {
            std::thread::sleep(STEP);
            tokio::time::sleep(STEP).await;
        }
    });
}
