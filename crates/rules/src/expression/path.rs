//! Variables and their fields.
//!
//! | variable | |
//! |---|---|
//! | `customer.id` | the customer's id |
//! | `customer.traits.<name>` | the traits |
//! | `customer.consents.<purpose>` | `granted` or `denied`, where stated |
//! | `customer.segments` | the ids of the segments the customer is in |
//! | `customer.timezone` | the name of the zone in use |
//! | `event.name`, `event.timestamp`, `event.properties.<name>`, `event.context.<name>` | the current event |
//! | `event.labels.<classifier>` | its labels, which are stored in its context |
//! | `context.<name>` | the enrolment's context |
//! | `vars.<name>` | in a guard, the variables of the message |
//! | `now` | the instant of the decision |

use std::borrow::Cow;

use baton_model::event::CLASSIFIERS;
use baton_model::profile::Consent;
use baton_model::value::{EncodedFields, Fields, Value};

use super::datum::{Datum, EvaluationError, EvaluationResult};
use super::evaluate::ExpressionEvaluator;
use crate::budget::NoValueReason;
use crate::reads::RuleReads;
use crate::site::RuleSite;
use crate::trace::EvaluationTrace;

/// The names of all variables but those of loops.
pub(super) const VARIABLES: [&str; 4] = ["customer", "event", "context", "now"];

/// A variable and the fields below it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct VariablePath {
    /// Where it starts.
    pub(crate) root: PathRoot,
    /// The fields to follow.
    pub(crate) fields: Vec<String>,
    /// The path as it is written.
    pub(crate) text: String,
}

/// Where a path starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PathRoot {
    Id,
    Traits,
    Consents,
    Segments,
    Timezone,
    EventName,
    EventTimestamp,
    EventProperties,
    EventContext,
    Context,
    Vars,
    Now,
    /// The variable of the loop at that depth.
    Item(usize),
}

impl PathRoot {
    /// Whether values of this root have fields.
    pub(super) fn has_fields(self) -> bool {
        matches!(
            self,
            Self::Traits
                | Self::Consents
                | Self::EventProperties
                | Self::EventContext
                | Self::Context
                | Self::Vars
                | Self::Item(_)
        )
    }

    /// Adds the facts that this root reads to `reads`.
    pub(super) fn record_reads(self, reads: &mut RuleReads) {
        match self {
            Self::Traits => reads.traits = true,
            Self::Consents => reads.consents = true,
            Self::Segments => reads.all_segments = true,
            Self::Timezone => reads.zone = true,
            Self::EventName | Self::EventTimestamp | Self::EventProperties | Self::EventContext => reads.event = true,
            Self::Context => reads.context = true,
            Self::Vars => reads.vars = true,
            Self::Now => reads.now = true,
            Self::Id | Self::Item(_) => {}
        }
    }
}

impl VariablePath {
    /// Resolves a variable name followed by field names. The error lists the valid alternatives.
    pub(super) fn resolve(names: &[&str], site: RuleSite) -> Result<Self, String> {
        let text = names.join(".");
        let (root, taken) = match *names {
            ["now", ..] => (PathRoot::Now, 1),
            ["context", ..] if site.context => (PathRoot::Context, 1),
            ["context", ..] => return Err(format!("cannot use `{text}` here: `context` only exists in an enrolment")),
            ["vars", ..] if site.vars => (PathRoot::Vars, 1),
            ["vars", ..] => {
                return Err(format!("cannot use `{text}` here: `vars` only exists in a `guard`, outside `where`"));
            }
            ["customer", "id", ..] => (PathRoot::Id, 2),
            ["customer", "traits", ..] => (PathRoot::Traits, 2),
            ["customer", "consents", ..] => (PathRoot::Consents, 2),
            ["customer", "segments", ..] => (PathRoot::Segments, 2),
            ["customer", "timezone", ..] => (PathRoot::Timezone, 2),
            ["customer", name, ..] => return Err(format!("unknown field `{text}`: use `customer.traits.{name}`")),
            ["event", ..] if !site.event => {
                return Err(format!(
                    "cannot use `{text}` here: there is no current event; use `did`, or `context` for the values \
                     saved on entry"
                ));
            }
            ["event", "name", ..] => (PathRoot::EventName, 2),
            ["event", "timestamp", ..] => (PathRoot::EventTimestamp, 2),
            ["event", "properties", ..] => (PathRoot::EventProperties, 2),
            ["event", "context", ..] => (PathRoot::EventContext, 2),
            ["event", "labels", classifier] => {
                let fields = [CLASSIFIERS, classifier, "labels"].map(str::to_owned).into();
                return Ok(Self { root: PathRoot::EventContext, fields, text });
            }
            ["event", "labels", ..] => {
                return Err(format!(
                    "invalid field path `{text}`: expected `event.labels.<classifier>`, which is a list"
                ));
            }
            ["event", name, ..] => return Err(format!("unknown field `{text}`: use `event.properties.{name}`")),
            ["customer"] => return Err("`customer` needs a field, such as `customer.traits.<name>`".to_owned()),
            _ => {
                return Err(format!(
                    "unknown variable `{text}`: expected `customer`, `event`, `context`, `now`, or a string in quotes"
                ));
            }
        };
        let fields: Vec<String> = names[taken..].iter().map(|&field| field.to_owned()).collect();
        if !fields.is_empty() && !root.has_fields() || root == PathRoot::Consents && fields.len() > 1 {
            return Err(format!(
                "invalid field path `{text}`: `{}` has no field `{}`",
                names[..taken].join("."),
                fields[fields.len() - 1]
            ));
        }
        Ok(Self { root, fields, text })
    }
}

/// Returns the cost of looking up an encoded field, which requires skipping the fields before it.
pub(crate) fn lookup_steps(object: &EncodedFields) -> u64 {
    object.weight() as u64 / 256
}

impl<'a, T: EvaluationTrace> ExpressionEvaluator<'a, '_, T> {
    /// The value at a path.
    pub(super) fn path(&mut self, path: &'a VariablePath) -> EvaluationResult<'a> {
        let Some(datum) = self.find(path)? else {
            self.record_missing(path);
            return Err(EvaluationError::Missing(&path.text));
        };
        if matches!(&datum, Datum::Value(Cow::Owned(_))) {
            self.charge(datum.steps())?;
        }
        if !matches!(path.root, PathRoot::Item(_)) {
            self.trace.operand(&path.text, || datum.clone().into_value());
        }
        Ok(datum)
    }

    /// Whether there is a value at a path.
    pub(super) fn has(&mut self, path: &'a VariablePath) -> EvaluationResult<'a> {
        let found = self.find(path)?.is_some();
        if !matches!(path.root, PathRoot::Item(_)) && !found {
            self.record_missing(path);
        }
        Ok(Datum::owned(found))
    }

    /// Looks up a path. Returns `None` if it is missing.
    fn find(&mut self, path: &'a VariablePath) -> Result<Option<Datum<'a>>, EvaluationError<'a>> {
        let event = self.scope.event;
        Ok(match path.root {
            PathRoot::Id => Some(Datum::owned(self.facts.customer.as_str())),
            PathRoot::Now => Some(Datum::Instant(self.scope.at)),
            PathRoot::EventTimestamp => event.map(|event| Datum::Instant(event.occurred_at)),
            PathRoot::EventName => event.map(|event| Datum::owned(event.name.as_str())),
            PathRoot::Timezone => Some(Datum::owned(&*baton_model::time::zone_name(self.facts.zone))),
            PathRoot::Traits => self.follow(&self.facts.profile.traits, path)?,
            PathRoot::EventProperties => self.find_encoded(event.map(|event| &event.properties), path)?,
            PathRoot::EventContext => self.find_encoded(event.map(|event| &event.context), path)?,
            PathRoot::Context => self.find_encoded(self.scope.context, path)?,
            PathRoot::Vars => self.scope.vars.map(|vars| self.follow(vars, path)).transpose()?.flatten(),
            PathRoot::Consents => self.consents(path)?,
            PathRoot::Segments => {
                if !self.facts.undecided.is_empty() {
                    self.budget.fail(NoValueReason::UndecidedSegment);
                }
                self.charge(self.facts.segments.len() as u64)?;
                let ids = self.facts.segments.keys().map(|id| Value::from(id.as_str())).collect();
                Some(Datum::owned(Value::List(ids)))
            }
            PathRoot::Item(depth) => self.item(depth, path)?,
        })
    }

    /// Looks up the path's fields in an encoded object.
    fn find_encoded(
        &mut self,
        object: Option<&'a EncodedFields>,
        path: &'a VariablePath,
    ) -> Result<Option<Datum<'a>>, EvaluationError<'a>> {
        self.charge(path.fields.len() as u64)?;
        let Some(object) = object else {
            return Ok(None);
        };
        self.charge(lookup_steps(object))?;
        if path.fields.is_empty() {
            self.charge(super::datum::steps(object.weight()))?;
            return Ok(Some(Datum::owned(Value::Map(object.to_fields()))));
        }
        Ok(object.at(path.fields.iter().map(String::as_str)).map(Datum::owned))
    }

    /// The value at the path's fields below an object of the facts.
    fn follow(&mut self, object: &'a Fields, path: &'a VariablePath) -> Result<Option<Datum<'a>>, EvaluationError<'a>> {
        self.charge(path.fields.len() as u64)?;
        let Some((first, rest)) = path.fields.split_first() else {
            self.charge(super::datum::steps(baton_model::value::weight(object)))?;
            return Ok(Some(Datum::owned(Value::Map(object.clone()))));
        };
        let value = object.get(first).and_then(|value| value.at(rest.iter().map(String::as_str)));
        Ok(value.map(Datum::borrowed))
    }

    /// The stated consent of a purpose, or all of them.
    fn consents(&mut self, path: &'a VariablePath) -> Result<Option<Datum<'a>>, EvaluationError<'a>> {
        let consents = &self.facts.profile.consents;
        let word = |consent: Consent| match consent {
            Consent::Granted => "granted",
            Consent::Denied => "denied",
        };
        if let Some(purpose) = path.fields.first() {
            return Ok(consents.get(purpose.as_str()).map(|stated| Datum::owned(word(stated.value))));
        }
        self.charge(consents.len() as u64)?;
        let all = consents.iter().map(|(id, stated)| (id.as_str().to_owned(), Value::from(word(stated.value))));
        Ok(Some(Datum::owned(Value::Map(all.collect()))))
    }

    /// The value at the path's fields below the variable of a loop.
    fn item(&mut self, depth: usize, path: &'a VariablePath) -> Result<Option<Datum<'a>>, EvaluationError<'a>> {
        self.charge(path.fields.len() as u64)?;
        let fields = path.fields.iter().map(String::as_str);
        let found = match &self.items[depth] {
            Datum::Value(Cow::Borrowed(value)) => return Ok(value.at(fields).map(Datum::borrowed)),
            Datum::Value(Cow::Owned(value)) => value.at(fields),
            other => return Ok(path.fields.is_empty().then(|| other.clone())),
        };
        let steps = found.map_or(0, |value| super::datum::steps(value.weight()));
        let copy = found.cloned();
        self.charge(steps)?;
        Ok(copy.map(Datum::owned))
    }
}
