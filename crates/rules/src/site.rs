//! The *site* of a rule is where it appears in a document. It determines the available variables, and how the rule may
//! use `now`.

/// The variables and the uses of `now` that are allowed where a rule or expression appears.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RuleSite {
    /// How `now` may be used.
    pub now: NowUse,
    /// The variable `event` exists.
    pub event: bool,
    /// The variable `context` exists.
    pub context: bool,
    /// The variable `vars` exists.
    pub vars: bool,
}

/// How a rule may use `now`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NowUse {
    /// Baton waits for the rule to change, so it must be able to compute when. Only `now <op> t` and
    /// `now - t <op> duration` are allowed, where `t` does not depend on `now`.
    Restricted,
    /// The rule is evaluated only once, so any use is allowed.
    Free,
}

impl RuleSite {
    /// The rule of a segment.
    pub const SEGMENT: Self = Self { now: NowUse::Restricted, event: false, context: false, vars: false };
    /// The suppression rule of a policy.
    pub const SUPPRESS: Self = Self { now: NowUse::Restricted, event: false, context: false, vars: false };
    /// `wait_for.when` and `exit.when`.
    pub const WAIT: Self = Self { now: NowUse::Restricted, event: false, context: true, vars: false };
    /// `entry.where`, `audience` and the correlation key. They have an event, but no context yet.
    pub const ENTRY: Self = Self { now: NowUse::Free, event: true, context: false, vars: false };
    /// The `where` of a wait, exit or goal, and captured values. They have both an event and a context.
    pub const WHERE: Self = Self { now: NowUse::Free, event: true, context: true, vars: false };
    /// `branch`, `vars` and other values of a step. They are evaluated when the step runs, without an event.
    pub const STEP: Self = Self { now: NowUse::Free, event: false, context: true, vars: false };
    /// The `guard` of a message, which also sees the variables of its template.
    pub const GUARD: Self = Self { vars: true, ..Self::STEP };

    /// Whether Baton waits for the rule to change. Other rules skip computing their next change, which is most of the
    /// work for a calendar window.
    pub fn is_awaited(self) -> bool {
        self.now == NowUse::Restricted
    }
}
