//! The programs whose commands the manual quotes, and the sources that declare their subcommands and flags.

pub struct QuotedProgram {
    pub name: &'static str,
    /// The source directories. The first contains the root command.
    pub directories: &'static [&'static str],
}

pub const BATON: QuotedProgram =
    QuotedProgram { name: "baton", directories: &["crates/baton/", "crates/bench/", "crates/ctl/", "crates/files/"] };
pub const LOCAL_CLUSTER: QuotedProgram =
    QuotedProgram { name: "baton-local-cluster", directories: &["cluster/local/src/bin/"] };
pub const XTASK: QuotedProgram = QuotedProgram { name: "cargo xtask", directories: &["crates/xtask/"] };

/// Cargo's own subcommands and the plug-ins that the manual may quote.
pub const CARGO_SUBCOMMANDS: &[&str] = &[
    "add", "bench", "build", "check", "clean", "clippy", "deny", "doc", "fetch", "fmt", "fuzz", "install", "metadata",
    "miri", "nextest", "run", "test", "tree", "update", "vendor",
];
