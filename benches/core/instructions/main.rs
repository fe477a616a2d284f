//! The program that `cargo xtask bench-quick` runs under callgrind to count the instructions of single calls into the
//! core.
//!
//! For each case it prints the name on a line and calls [`counted`] once. Callgrind counts only inside that function;
//! the program itself counts nothing.

mod codec;
mod governance;
mod orders;
mod rules;
mod statistics;
mod steps;
mod timers;

use std::hint::black_box;
use std::io::Write;

fn main() {
    steps::count();
    governance::count();
    rules::count();
    codec::count();
    timers::count();
    statistics::count();
    orders::count();
}

/// Runs `work` once to trigger lazy initialisation, and again inside [`counted`]. Neither `set_up` nor dropping the
/// result is counted.
fn case<S, R>(name: &str, set_up: impl Fn() -> S, work: impl Fn(S) -> R) {
    black_box(work(set_up()));
    let mut state = Some(set_up());
    let mut result = None;
    counted(&mut || result = black_box(state.take()).map(&work));
    black_box(result);
    writeln!(std::io::stdout(), "{name}").expect("stdout is open");
}

/// Callgrind knows this function by its name.
#[inline(never)]
fn counted(work: &mut dyn FnMut()) {
    work();
    // Prevents a tail call, which would hide the end of this function from callgrind.
    black_box(());
}
