//! The rows that refuse, in their one order. Each row is a file; each pushes the checks it made.
//!
//! | row | file | refuses |
//! |---|---|---|
//! | 1 | `holds` | a kill switch, a pause, a merge, a budget, a segment without a membership |
//! | 2 | `ended` | a send that has ended |
//! | 3 | `reachability` | no address, a channel that does not carry the role or topic, `channel_role` |
//! | 4 | `permission` | erased, suppression list, consent, subscription |
//! | 5 | `suppression` | `suppress_while`, `require_before` |
//! | 6 | `spacing` | `min_gap`, `spacing` |
//! | 7 | `send_time` | an hour at which the customer seldom reacts |
//! | 8 | `quiet_hours` | `quiet_hours` |
//! | 9, 10 | `caps`, `arbitration` | `frequency_cap`, `charter`, priorities |
//!
//! A check is named after the policy's word for it, and after the policy. What it saw says how many, of how many, in which time.
//!
//! 11 is the release that [`decide`](crate::decide) makes, 12 the [`permit`](crate::permit), which asks rows 1, 3–5 and 8 again.

pub(crate) mod affinity;
mod arbitration;
pub(crate) mod budget;
pub(crate) mod caps;
pub(crate) mod conflicts;
mod ended;
pub(crate) mod holds;
pub(crate) mod permission;
mod quiet_hours;
pub(crate) mod reachability;
mod rebuilding;
mod send_time;
mod spacing;
pub(crate) mod suppression;
pub(crate) mod trials;

use baton_model::decision::CheckRecord;
use baton_model::explain::RuleExplanation;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::PolicyId;
use baton_rules::DecisionBudget;
use jiff::Timestamp;

use crate::ledger::Ledger;
use crate::message::{Message, OnRefusal};
use crate::world::World;

/// A row that can refuse before caps are looked at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Row {
    Holds,
    Ended,
    Reachability,
    Permission,
    Suppression,
    Spacing,
    SendTime,
    QuietHours,
}

impl Row {
    /// The whole pipeline but for caps.
    pub const BEFORE_CAPS: &'static [Self] = &[
        Self::Ended,
        Self::Reachability,
        Self::Permission,
        Self::Suppression,
        Self::Spacing,
        Self::SendTime,
        Self::QuietHours,
    ];
    /// What every input checks again for a send that is released or attempting.
    pub const RECHECK: &'static [Self] = &[Self::Holds, Self::Reachability, Self::Permission, Self::Suppression];
    /// What is checked before each attempt.
    pub const PERMIT: &'static [Self] =
        &[Self::Holds, Self::Reachability, Self::Permission, Self::Suppression, Self::QuietHours];

    /// Whether it only looks at other messages, or at the hour that suits best: it does not keep back what somebody asked for.
    fn is_about_others(self) -> bool {
        matches!(self, Self::Spacing | Self::SendTime)
    }

    /// The table of categories: transactional 1–4 (of 4 only the list), service 1–4 and 8, marketing all.
    fn applies_to(self, category: Category) -> bool {
        match self {
            Self::Holds | Self::Ended | Self::Reachability | Self::Permission => true,
            Self::QuietHours => category != Category::Transactional,
            Self::Suppression | Self::Spacing | Self::SendTime => category == Category::Marketing,
        }
    }
}

/// The message at hand, in its world.
#[derive(Clone, Copy)]
pub(crate) struct Subject<'s> {
    pub send: &'s OutboundMessage,
    pub message: &'s Message<'s>,
    pub ledger: &'s Ledger,
    pub world: &'s World<'s>,
}

/// A row's "no".
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub reason: Reason,
    /// What is to become of the message.
    pub action: OnRefusal,
    /// The earliest instant at which the row can pass without new input.
    pub wake: Option<Timestamp>,
}

impl Refusal {
    /// Nobody paused the message: its time to wait runs on.
    pub fn is_pause(&self) -> bool {
        self.reason.code == ReasonCode::Paused
    }

    /// Two refusals of one row taken together: the stricter action with its reason, and the later instant, since the row
    /// passes when both do.
    pub fn and(self, other: Self) -> Self {
        let wake = self.wake.zip(other.wake).map(|(one, other)| one.max(other));
        let reason = if other.action > self.action { other.reason } else { self.reason };
        Self { reason, action: self.action.max(other.action), wake }
    }

    /// A further refusal of the same row.
    pub fn join(earlier: &mut Option<Self>, further: Self) {
        *earlier = Some(match earlier.take() {
            Some(earlier) => earlier.and(further),
            None => further,
        });
    }
}

/// The first of `rows` that refuses; pushes every check that was made.
pub(crate) fn first_refusal(
    rows: &[Row],
    subject: &Subject<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<(Row, Refusal)> {
    let Subject { send, ledger, .. } = subject;
    let applies = |row: &&Row| row.applies_to(send.kind.category) && !(row.is_about_others() && ledger.is_exempt(send));
    for row in rows.iter().filter(applies) {
        let refusal = match row {
            Row::Holds => holds::check(subject, checks),
            Row::Ended => ended::check(subject, checks),
            Row::Reachability => reachability::check(subject, checks),
            Row::Permission => permission::check(subject, checks),
            Row::Suppression => suppression::check(subject, budget, checks),
            Row::Spacing => spacing::check(subject, checks),
            Row::SendTime => send_time::check(subject, checks),
            Row::QuietHours => quiet_hours::check(subject, checks),
        };
        if let Some(refusal) = refusal {
            return Some((*row, refusal));
        }
    }
    None
}

/// A check that let the message pass.
pub(crate) fn passed(name: impl Into<String>, detail: impl Into<String>) -> CheckRecord {
    CheckRecord { name: name.into(), passed: true, detail: detail.into(), explain: None }
}

/// A check that refused.
fn refused(name: impl Into<String>, detail: impl Into<String>) -> CheckRecord {
    CheckRecord { name: name.into(), passed: false, detail: detail.into(), explain: None }
}

/// The name of a policy's check, such as `frequency_cap three-a-week`. Each message has several: `format!` would allocate twice for one.
pub(crate) fn named(check: &str, policy: &PolicyId) -> String {
    [check, " ", policy.as_str()].concat()
}

/// A check with the rule behind it.
fn ruled(name: String, passed: bool, detail: String, explain: RuleExplanation) -> CheckRecord {
    CheckRecord { name, passed, detail, explain: Some(explain) }
}
