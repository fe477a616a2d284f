//! The banned calls, and where each is allowed nevertheless. Tests may call anything.

pub struct BannedCall {
    /// The end of the full path, as the imports of the file resolve it.
    pub path: &'static [&'static str],
    /// Full paths with this prefix are exempt.
    pub unless: &'static [&'static str],
    /// The directories in which the call is allowed.
    pub home: &'static [&'static str],
    pub instead: &'static str,
}

/// Where the clock port is implemented by the machine's clock.
const REAL_CLOCK: &str = "crates/control/src/clock/";
/// The code that assembles a node. Randomness is created there, and passed on as an argument.
const WIRING: &str = "crates/node/src/";

const CLOCK: &str = "take `now` as an argument, or read the clock port";
const RANDOM: &str = "take a seeded generator as an argument";
const BOUNDED: &str = "use a channel with a named capacity";

#[rustfmt::skip]
pub const BANS: &[BannedCall] = &[
    BannedCall { path: &["SystemTime", "now"],     unless: &[], home: &[REAL_CLOCK], instead: CLOCK },
    BannedCall { path: &["Timestamp", "now"],      unless: &[], home: &[REAL_CLOCK], instead: CLOCK },
    BannedCall { path: &["ZonedDateTime", "now"],          unless: &[], home: &[REAL_CLOCK], instead: CLOCK },
    BannedCall { path: &["TimeZone", "system"],    unless: &[], home: &[], instead: "take the time zone as an argument: each customer has one" },
    // Tokio's `Instant` is allowed, because tests can pause it.
    BannedCall { path: &["Instant", "now"],        unless: &["tokio", "time"], home: &[REAL_CLOCK], instead: "measure with `tokio::time::Instant`, or read the clock port" },
    // openraft draws its timeouts itself, from the runtime that it is given.
    BannedCall { path: &["thread_rng"],            unless: &["openraft"], home: &[WIRING], instead: RANDOM },
    BannedCall { path: &["rand", "rng"],           unless: &[], home: &[WIRING], instead: RANDOM },
    BannedCall { path: &["rand", "random"],        unless: &[], home: &[WIRING], instead: RANDOM },
    BannedCall { path: &["do_send"],               unless: &[], home: &[], instead: "use `try_send` and return an error when the mailbox is full" },
    BannedCall { path: &["unbounded_channel"],     unless: &[], home: &[], instead: BOUNDED },
    BannedCall { path: &["unbounded"],             unless: &[], home: &[], instead: BOUNDED },
    BannedCall { path: &["std", "sync", "mpsc", "channel"], unless: &[], home: &[], instead: "use `sync_channel` with a named capacity" },
    BannedCall { path: &["env", "var"],            unless: &[], home: PROGRAMS, instead: READ_SETTINGS },
    BannedCall { path: &["env", "var_os"],         unless: &[], home: PROGRAMS, instead: READ_SETTINGS },
    BannedCall { path: &["env", "vars"],           unless: &[], home: PROGRAMS, instead: READ_SETTINGS },
    BannedCall { path: &["env", "vars_os"],        unless: &[], home: PROGRAMS, instead: READ_SETTINGS },
];

const PROGRAMS: &[&str] = &["crates/config/", "crates/baton/", "crates/xtask/"];
const READ_SETTINGS: &str = "take the setting as an argument; `config` reads the environment";

/// Words and paths that a pure crate does not contain outside its tests.
pub const IMPURE: &[(&[&str], &str)] = &[
    (&["HashMap"], "use `BTreeMap`: its order is the same on every replica"),
    (&["HashSet"], "use `BTreeSet`: its order is the same on every replica"),
    (&["async"], "return an effect as data; a shell crate performs it"),
    (&["await"], "return an effect as data; a shell crate performs it"),
    (&["std", "fs"], "take the content as an argument"),
    (&["std", "io"], "take the content as an argument"),
    (&["std", "net"], "return an effect as data; a shell crate performs it"),
    (&["std", "process"], "return an effect as data; a shell crate performs it"),
    (&["std", "thread"], "return an effect as data; a shell crate performs it"),
    (&["std", "env"], "take the setting as an argument"),
];
