//! An expression about something else than a customer, such as a payload: it has the variables that it is given, and no others. There is no
//! `now`, so the same values give the same result at any time. Dates are those of UTC.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::LazyLock;

use baton_model::history::EventHistory;
use baton_model::profile::Profile;
use baton_model::sends::CustomerSends;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{CustomerId, JourneyId, SegmentId};
use baton_model::value::Value;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::datum::{Datum, Fault};
use super::evaluate::Evaluation;
use super::kind::ValueKind;
use super::lower::Lowering;
use super::node::Node;
use super::parse::parse;
use crate::budget::Budget;
use crate::error::{Faults, RuleError};
use crate::facts::{Facts, Scope};
use crate::place::RulePlace;
use crate::reads::Reads;
use crate::trace::Silent;

/// A compiled CEL expression over named values.
#[derive(Debug, Clone, PartialEq)]
pub struct Formula {
    source: String,
    node: Node,
}

/// Why a formula has no value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoValue<'a> {
    /// The field of that path is missing.
    Missing(&'a str),
    /// A type does not fit, a number is out of range, a text cannot be read.
    Unfit(String),
    /// The budget is exhausted.
    Exhausted,
}

impl Formula {
    /// Checks and compiles an expression with these variables, of which there is at least one; every fault is listed.
    pub fn compile(source: &str, variables: &[&str]) -> Result<Self, Vec<RuleError>> {
        let mut faults = Faults::default();
        let items = variables.iter().map(|&name| name.to_owned()).collect();
        let node = parse(source, &mut faults).and_then(|tree| {
            let faults = &mut faults;
            let reads = &mut Reads::default();
            let given = variables.len();
            Lowering { source, place: RulePlace::STEP, faults, reads, items, given, depth: 0 }.node(&tree)
        });
        faults.finish(node.map(|node| Self { source: source.to_owned(), node }))
    }

    /// The kind of its values; `None` if only an evaluation can tell.
    pub fn kind(&self) -> Option<ValueKind> {
        self.node.kind()
    }

    /// The text it was compiled from.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Its value, where `values` are those of the variables in their order. An instant is its RFC 3339 text.
    pub fn evaluate<'a>(&'a self, values: &[&'a Value], budget: &mut Budget) -> Result<Cow<'a, Value>, NoValue<'a>> {
        let items = values.iter().copied().map(Datum::borrowed).collect();
        let facts = NOBODY.facts();
        let scope = Scope::at(Timestamp::UNIX_EPOCH);
        match (Evaluation { facts, scope, budget, trace: &mut Silent, items, flip: None }).node(&self.node) {
            Ok(Datum::Value(value)) => Ok(value),
            Ok(time) => Ok(Cow::Owned(time.into_value())),
            Err(Fault::Missing(path)) => Err(NoValue::Missing(path)),
            Err(Fault::Unfit(reason)) => Err(NoValue::Unfit(reason)),
            Err(Fault::Exhausted) => Err(NoValue::Exhausted),
        }
    }
}

impl fmt::Display for NoValue<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(path) => write!(f, "{path} is missing"),
            Self::Unfit(reason) => f.write_str(reason),
            Self::Exhausted => f.write_str("the expression is too expensive to evaluate"),
        }
    }
}

/// An evaluation has a customer at hand. A formula cannot name it.
static NOBODY: LazyLock<Nobody> = LazyLock::new(|| Nobody {
    id: CustomerId::new("nobody").expect("it is an id"),
    profile: Profile::default(),
    history: EventHistory::default(),
    sends: CustomerSends::default(),
    segments: BTreeMap::new(),
    live_journeys: BTreeSet::new(),
    taxonomy: Taxonomy::default(),
    zone: TimeZone::UTC,
});

struct Nobody {
    id: CustomerId,
    profile: Profile,
    history: EventHistory,
    sends: CustomerSends,
    segments: BTreeMap<SegmentId, Timestamp>,
    live_journeys: BTreeSet<JourneyId>,
    taxonomy: Taxonomy,
    zone: TimeZone,
}

impl Nobody {
    fn facts(&self) -> Facts<'_> {
        let Self { id, profile, history, sends, segments, live_journeys, taxonomy, zone } = self;
        Facts { customer: id, profile, history, sends, segments, undecided: &[], live_journeys, taxonomy, zone }
    }
}
