//! The `cargo xtask` program. Its code is a library, because the tests of other programs use one of its checks.

fn main() -> anyhow::Result<std::process::ExitCode> {
    xtask::run()
}
