//! Legitimate deviations from the rules, each with its reason. An unused exception is itself reported.

pub struct TidyException {
    /// The check, as in `checks::ALL`.
    pub check: &'static str,
    /// A prefix of the finding's path.
    pub path: &'static str,
    /// A substring of the finding's message.
    pub mentions: &'static str,
    /// For the reader of this table; nothing evaluates it.
    #[expect(dead_code, reason = "a row without a reason must not compile")]
    pub reason: &'static str,
}

pub const EXCEPTIONS: &[TidyException] = &[
    TidyException {
        check: "banned_calls",
        path: "crates/testkit/src/released.rs",
        mentions: "env::var",
        reason: "only tests call it",
    },
    TidyException {
        check: "banned_calls",
        path: "crates/xtask/src/stage.rs",
        mentions: "Instant::now",
        reason: "shows a person how long a stage took; no decision depends on it",
    },
    TidyException {
        check: "banned_calls",
        path: "crates/wire/build.rs",
        mentions: "env::var",
        reason: "a build script learns from Cargo's environment where to write, and nowhere else",
    },
    TidyException {
        check: "banned_calls",
        path: "crates/telemetry/src/trace/exporter.rs",
        mentions: "env::var",
        reason: "the OpenTelemetry SDK reads its standard variables there, but lacks `OTEL_SDK_DISABLED`",
    },
    TidyException {
        check: "machine_specific_paths",
        path: "crates/xtask/src/tidy/",
        mentions: "",
        reason: "the check itself and its cases spell out what they look for",
    },
];
