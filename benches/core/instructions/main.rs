//! How many instructions single calls of the core take: the program that `cargo xtask bench-quick` runs under callgrind.
//!
//! It says the name of each case on a line. Between the lines [`counted`] is called once, and callgrind counts only there. By
//! itself the program counts nothing.

mod codec;
mod figures;
mod governance;
mod rules;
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
    figures::count();
}

/// Does something once, so that what is made once is there, and then once more under count. What it needs is made before, and
/// what it returns is dropped after.
fn case<S, R>(name: &str, set_up: impl Fn() -> S, work: impl Fn(S) -> R) {
    black_box(work(set_up()));
    let mut state = Some(set_up());
    let mut result = None;
    counted(&mut || result = black_box(state.take()).map(&work));
    black_box(result);
    writeln!(std::io::stdout(), "{name}").expect("somebody reads the names");
}

/// Callgrind knows this function by its name.
#[inline(never)]
fn counted(work: &mut dyn FnMut()) {
    work();
    // Something to do after the call: otherwise the compiler would jump there, and nobody would see this function end.
    black_box(());
}
