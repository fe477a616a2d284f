//! From documents to conditions: checks names, windows and bounds, and gathers what is read.

use std::fmt::Display;
use std::sync::Arc;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::document_kind::DocumentKind;
use baton_model::format::DataFormat;
use baton_model::text_id::{EventName, SegmentId};

use super::aggregate::Aggregate;
use super::condition::{Condition, Share};
use super::did::Did;
use super::message::Message;
use super::occurrences::Selection;
use super::score::{Scale, Scored};
use super::selector::Selector;
use super::sequence::Sequence;
use super::ticket::Ticket;
use crate::document::{
    AT_LEAST_DEFAULT, AggregateDocument, Bounds, DidDocument, Function, MessageDocument, RandomDocument, RuleDocument,
    STATUS_DEFAULT, STEPS_MAX, STEPS_MIN, ScoreRuleDocument, SequenceDocument, SequenceStepDocument, Times,
};
use crate::error::Faults;
use crate::expression::Expression;
use crate::names::Names;
use crate::place::RulePlace;
use crate::reads::Reads;
use crate::reference::{Referent, Referrer};
use crate::window::Window;

/// Compiles one rule.
pub(super) struct Compiler<'c, 'n> {
    place: RulePlace,
    names: &'c Names<'n>,
    faults: &'c mut Faults,
    reads: &'c mut Reads,
    /// Inside the `where` of a `did` or `aggregate`.
    in_filter: bool,
    depth: usize,
}

impl<'c, 'n> Compiler<'c, 'n> {
    /// The deepest rule: what is deeper cannot be read, and would need a deep stack.
    const DEPTH_MAX: usize = 16;
    /// The most names an error lists.
    const NAMES_MAX: usize = 10;

    pub(super) fn new(place: RulePlace, names: &'c Names<'n>, faults: &'c mut Faults, reads: &'c mut Reads) -> Self {
        Self { place, names, faults, reads, in_filter: false, depth: 0 }
    }

    /// The condition of a node; `None` after a fault was noted.
    pub(super) fn condition(&mut self, document: &RuleDocument) -> Option<Condition> {
        if self.depth == Self::DEPTH_MAX {
            return self.fault(format!(
                "the rule is nested deeper than {} levels: move part of it into a segment",
                Self::DEPTH_MAX
            ));
        }
        self.depth += 1;
        let condition = match document {
            RuleDocument::All(parts) => self.parts("all", parts).map(Condition::All),
            RuleDocument::Any(parts) => self.parts("any", parts).map(Condition::Any),
            RuleDocument::Not(part) => {
                self.at("not", |compiler| compiler.condition(part)).map(Box::new).map(Condition::Not)
            }
            RuleDocument::Expr(source) => self.expression(source),
            _ if self.in_filter => self.fault(
                "`where` filters a single event and only supports `expr`, `all`, `any` and `not`: move this rule out \
                 of `where` and combine the two with `all`",
            ),
            document => self.fact(document),
        };
        self.depth -= 1;
        condition
    }

    /// The condition of a node that looks at facts beyond one event.
    fn fact(&mut self, document: &RuleDocument) -> Option<Condition> {
        match document {
            RuleDocument::Did(did) => self.at("did", |compiler| compiler.did(did)).map(Condition::Did),
            RuleDocument::Aggregate(aggregate) => {
                self.at("aggregate", |compiler| compiler.aggregate(aggregate)).map(Condition::Aggregate)
            }
            RuleDocument::Segment(segment) => {
                self.reads.segments.insert(segment.clone());
                self.document(DocumentKind::Segment, segment, self.names.segments.iter())?;
                Some(Condition::Segment(segment.clone()))
            }
            RuleDocument::Subscribed(topic) => {
                self.reads.subscriptions = true;
                self.document(DocumentKind::Topic, topic, self.names.taxonomy.topics.keys())?;
                Some(Condition::Subscribed(topic.clone()))
            }
            RuleDocument::Consent(purpose) => {
                self.reads.consents = true;
                self.document(DocumentKind::Purpose, purpose, self.names.taxonomy.purposes.keys())?;
                Some(Condition::Consent(purpose.clone()))
            }
            RuleDocument::Reachable(channel) => {
                self.reads.addresses = true;
                self.document(DocumentKind::Channel, channel, self.names.taxonomy.channels.keys())?;
                Some(Condition::Reachable(Box::new(self.names.taxonomy.channels.get(channel)?.clone())))
            }
            RuleDocument::InJourney(journey) => {
                self.reads.journeys.insert(journey.clone());
                self.document(DocumentKind::Journey, journey, self.names.journeys.keys())?;
                Some(Condition::InJourney(journey.clone()))
            }
            RuleDocument::Ticket(ticket) => {
                self.reads.tickets = true;
                Some(Condition::Ticket(Ticket { open: ticket.open, severities: ticket.severity.0.clone() }))
            }
            RuleDocument::Message(message) => {
                self.at("message", |compiler| compiler.message(message)).map(Condition::Message)
            }
            RuleDocument::Sequence(sequence) => {
                self.at("sequence", |compiler| compiler.sequence(sequence)).map(Condition::Sequence)
            }
            RuleDocument::Score(score) => self.at("score", |compiler| compiler.score(score)).map(Condition::Score),
            RuleDocument::Random(RandomDocument { seed, below }) => {
                if !(*below > 0.0 && *below < 1.0) {
                    return self.fault(format!(
                        "invalid `below: {below}`: expected a fraction greater than 0 and less than 1"
                    ));
                }
                Some(Condition::Random(Share { seed: seed.clone(), below: *below }))
            }
            RuleDocument::All(_) | RuleDocument::Any(_) | RuleDocument::Not(_) | RuleDocument::Expr(_) => {
                self.condition(document)
            }
        }
    }

    fn parts(&mut self, word: &str, parts: &[RuleDocument]) -> Option<Vec<Condition>> {
        let compile = |(place, part)| self.at(format!("{word}[{place}]"), |compiler| compiler.condition(part));
        let parts: Vec<_> = parts.iter().enumerate().map(compile).collect();
        parts.into_iter().collect()
    }

    fn expression(&mut self, source: &str) -> Option<Condition> {
        // An id may also be a valid expression, such as `true`.
        if self.looks_like_segment(source)
            && Expression::condition(source, self.place, &mut Faults::default()).is_none()
        {
            return self.fault(format!(
                "`{source}` is not a rule: write `{{segment: {source}}}` for a segment, or an expression such as \
                 `customer.traits.plan == 'pro'`"
            ));
        }
        let expression = Expression::condition(source, self.place, self.faults)?;
        self.reads.merge(expression.reads());
        for reference in expression.references() {
            self.faults.refer(reference.referent);
        }
        Some(Condition::Expr(expression))
    }

    /// Whether the author may have meant a segment: one is allowed here, and `source` is its id or a single word.
    fn looks_like_segment(&self, source: &str) -> bool {
        let Ok(id) = source.parse::<SegmentId>() else { return false };
        let is_word = source.starts_with(char::is_alphabetic)
            && source.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
        !self.in_filter && (is_word || self.names.segments.contains(&id))
    }

    fn did(&mut self, did: &DidDocument) -> Option<Did> {
        self.refer_to_event(&did.event);
        self.refer_to_window(did.within.map(Referent::EventWindow));
        let window = Window::compile(did.within.as_ref(), did.since.as_ref(), did.between.as_ref(), self.faults);
        let filter = self.filter(did.filter.as_deref());
        let times = self.at("times", |compiler| compiler.times(did.times));
        let times = times?;
        let filter = filter?;
        let filter_moves = filter.as_ref().is_some_and(|(_, reads)| reads.now);
        // Whether there are at least n is decided by the n newest, unless older ones pass the filter later.
        let newest = if *times.end() == usize::MAX && !filter_moves { *times.start() } else { usize::MAX };
        let selection = self.selection(Some(&did.event), filter, Vec::new(), window?, newest);
        Some(Did { selection, times })
    }

    fn sequence(&mut self, sequence: &SequenceDocument) -> Option<Sequence> {
        let SequenceDocument { steps, within, strict } = sequence;
        if !(STEPS_MIN..=STEPS_MAX).contains(&steps.len()) {
            return self.fault(format!(
                "a sequence must have {STEPS_MIN} to {STEPS_MAX} `steps`, found {}: use `did` for a single event",
                steps.len()
            ));
        }
        self.refer_to_window(within.map(Referent::EventWindow));
        let window = Window::compile(within.as_ref(), None, None, self.faults);
        let filter = |(place, step): (usize, &SequenceStepDocument)| {
            self.at(format!("steps[{place}]"), |compiler| {
                compiler.refer_to_event(&step.event);
                compiler.filter(step.filter.as_deref())
            })
        };
        // Every fault is listed.
        let filters: Vec<_> = steps.iter().enumerate().map(filter).collect();
        let window = window?;
        let filters = filters.into_iter().collect::<Option<Vec<_>>>()?;
        let everything = strict.then(|| self.selection(None, None, Vec::new(), window.clone(), usize::MAX));
        let steps = steps.iter().zip(filters);
        let steps = steps
            .map(|(step, filter)| self.selection(Some(&step.event), filter, Vec::new(), window.clone(), usize::MAX));
        Some(Sequence { steps: steps.collect(), window, everything })
    }

    fn times(&mut self, times: Option<Times>) -> Option<std::ops::RangeInclusive<usize>> {
        let range = match times.unwrap_or(Times { at_least: Some(AT_LEAST_DEFAULT), ..Times::default() }) {
            Times { exactly: Some(times), at_least: None, at_most: None } => times as usize..=times as usize,
            Times { exactly: Some(_), .. } => {
                return self.fault("`exactly` cannot be combined with `at_least` or `at_most`");
            }
            Times { at_least: None, at_most: None, .. } => {
                return self.fault("`times` is empty: expected `at_least`, `at_most` or `exactly`");
            }
            Times { at_least: Some(0), at_most: None, .. } => {
                return self.fault("`at_least: 0` is always true: use `at_least: 1`, or remove the rule");
            }
            Times { at_least, at_most, .. } => {
                let most = at_most.map_or(usize::MAX, |most| most as usize);
                at_least.unwrap_or(0) as usize..=most
            }
        };
        if range.is_empty() { self.fault("`at_least` must not be greater than `at_most`") } else { Some(range) }
    }

    fn aggregate(&mut self, aggregate: &AggregateDocument) -> Option<Aggregate> {
        self.refer_to_event(&aggregate.event);
        self.refer_to_window(aggregate.within.map(Referent::EventWindow));
        let window = Window::compile(aggregate.within.as_ref(), None, None, self.faults);
        let filter = self.filter(aggregate.filter.as_deref());
        let bounds = self.at("is", |compiler| compiler.bounds(aggregate.function, &aggregate.is));
        let property: Vec<String> =
            aggregate.property.iter().flat_map(|path| path.split('.')).map(str::to_owned).collect();
        if property.is_empty() && aggregate.function != Function::Count {
            let name = aggregate.function.name();
            return self.fault(format!("`fn: {name}` requires a `property`, such as `property: total`"));
        }
        if property.iter().any(String::is_empty) {
            return self.fault("`property` must name a field of `event.properties`, such as `total` or `cart.total`");
        }
        if let Some(name) = property.first() {
            self.faults.refer_at("property", Referent::Property(name.clone()));
        }
        let selection = self.selection(Some(&aggregate.event), filter?, property, window?, usize::MAX);
        Some(Aggregate { selection, function: aggregate.function, bounds: bounds? })
    }

    fn bounds(&mut self, function: Function, bounds: &Bounds) -> Option<Bounds> {
        let numbers = [bounds.gt, bounds.gte, bounds.lt, bounds.lte];
        if bounds.eq.is_none() && numbers.iter().all(Option::is_none) {
            return self.fault("`is` is empty: expected `gt`, `gte`, `lt`, `lte` or `eq`");
        }
        if numbers.iter().flatten().any(|number| !number.is_finite()) {
            return self.fault("`gt`, `gte`, `lt` and `lte` must be finite numbers");
        }
        let number = bounds.eq.as_ref().is_none_or(|eq| eq.as_number().is_some());
        if !number && !matches!(function, Function::First | Function::Last) {
            return self.fault(format!("`fn: {}` returns a number, so `eq` must be a number", function.name()));
        }
        Some(bounds.clone())
    }

    fn message(&mut self, message: &MessageDocument) -> Option<Message> {
        self.reads.sends = true;
        if let Some(journey) = &message.journey {
            self.document(DocumentKind::Journey, journey, self.names.journeys.keys())?;
        }
        if let Some(step) = &message.step {
            let journeys = self.names.journeys.iter();
            let named = journeys.filter(|(id, _)| message.journey.as_ref().is_none_or(|journey| journey == *id));
            self.known(DiagnosticCode::InvalidValue, "step", step, named.flat_map(|(_, steps)| steps))?;
        }
        if let Some(channel) = &message.channel {
            self.document(DocumentKind::Channel, channel, self.names.taxonomy.channels.keys())?;
        }
        let mut statuses = message.status.0.clone();
        if statuses.is_empty() {
            statuses.push(STATUS_DEFAULT);
        }
        let window = Window::compile(message.within.as_ref(), None, None, self.faults)?;
        self.reads.zone |= window.reads_zone();
        let MessageDocument { journey, step, channel, .. } = message.clone();
        self.refer_to_window(message.within.map(Referent::MessageWindow));
        self.faults.refer(Referent::Reports {
            journey: journey.clone(),
            step: step.clone(),
            statuses: statuses.clone(),
        });
        if message.times.is_some() {
            self.faults.refer_at("times", Referent::Format(DataFormat::LEARNING));
        }
        let times = self.at("times", |compiler| compiler.times(message.times))?;
        Some(Message { journey, step, channel, statuses, window, times, is_counted: message.times.is_some() })
    }

    fn score(&mut self, ScoreRuleDocument { id, at_least, at_most }: &ScoreRuleDocument) -> Option<Scored> {
        let Some(scores) = self.names.scores else {
            return self
                .fault("only a segment can read a score: move this rule into one, and write `{segment: ID}` here");
        };
        self.document(DocumentKind::Score, id, scores.keys())?;
        let score = Arc::clone(scores.get(id)?);
        let mut bounds = at_least.iter().chain(at_most);
        let range = at_least.map_or(i64::MIN, i64::from)..=at_most.map_or(i64::MAX, i64::from);
        if range.is_empty() || at_least.or(*at_most).is_none() {
            return self.fault("expected `at_least`, `at_most`, or both with the lower number in `at_least`");
        }
        if score.scale != Scale::Points && bounds.any(|bound| !(0..=100).contains(bound)) {
            return self.fault(format!("the score `{id}` is a chance in per cent: expected bounds from 0 to 100"));
        }
        for signal in &score.signals {
            self.reads.merge(signal.rule.reads());
        }
        Some(Scored { score, range, without_fit: false })
    }

    /// The compiled `where`, if there is one; `None` after a fault was noted.
    #[expect(clippy::option_option, reason = "the outer one is that of every compilation here")]
    fn filter(&mut self, filter: Option<&RuleDocument>) -> Option<Option<(Condition, Reads)>> {
        let Some(filter) = filter else {
            return Some(None);
        };
        let mut reads = Reads::default();
        let condition = self.faults.at("where", |faults| {
            let place = RulePlace { event: true, vars: false, ..self.place };
            let inner =
                Compiler { place, names: self.names, faults, reads: &mut reads, in_filter: true, depth: self.depth };
            { inner }.condition(filter)
        });
        // The `event` of a filter is each event of the history in turn, not the one at hand.
        reads.event = false;
        self.reads.merge(&reads);
        condition.map(|condition| Some((condition, reads)))
    }

    /// Without `event` it selects all events.
    fn selection(
        &mut self,
        event: Option<&EventName>,
        filter: Option<(Condition, Reads)>,
        property: Vec<String>,
        window: Window,
        newest: usize,
    ) -> Selection {
        self.reads.events.extend(event.cloned());
        self.reads.all_events |= event.is_none();
        self.reads.zone |= window.reads_zone();
        Selection { selector: Arc::new(Selector::new(event.cloned(), filter, property)), window, newest }
    }

    /// Notes a reference to a document, and a fault if that does not exist.
    fn document<'i, I: Display + PartialEq + 'i>(
        &mut self,
        kind: DocumentKind,
        id: &I,
        all: impl Iterator<Item = &'i I> + Clone,
    ) -> Option<()> {
        self.faults.refer(Referent::Document(kind, id.to_string()));
        self.known(DiagnosticCode::UnknownDocument, &kind.name().to_lowercase(), id, all)
    }

    fn refer_to_event(&mut self, event: &EventName) {
        self.faults.refer_at("event", Referent::Event(event.to_string()));
    }

    fn refer_to_window(&mut self, window: Option<Referent>) {
        if let Some(window) = window {
            self.faults.refer_at("within", window);
        }
    }

    /// Notes a fault unless `id` is one of those there are.
    fn known<'i, I: Display + PartialEq + 'i>(
        &mut self,
        code: DiagnosticCode,
        what: &str,
        id: &I,
        mut all: impl Iterator<Item = &'i I> + Clone,
    ) -> Option<()> {
        if all.clone().any(|known| known == id) {
            return Some(());
        }
        let named: Vec<_> = all.by_ref().take(Self::NAMES_MAX).map(ToString::to_string).collect();
        let rest = if all.next().is_some() { ", …" } else { "" };
        let there = if named.is_empty() {
            format!("no {what}s are defined")
        } else {
            format!("expected one of {}", named.join(", "))
        };
        self.faults.add_coded(code, format!("unknown {what} `{id}`: {there}{rest}"));
        None
    }

    fn at<T>(&mut self, step: impl Into<String>, compile: impl FnOnce(&mut Compiler<'_, 'n>) -> T) -> T {
        let Self { place, names, faults, reads, in_filter, depth } = self;
        faults.at(step, |faults| {
            let mut inner = Compiler { place: *place, names, faults, reads, in_filter: *in_filter, depth: *depth };
            compile(&mut inner)
        })
    }

    fn fault<T>(&mut self, message: impl Into<String>) -> Option<T> {
        self.faults.add(message);
        None
    }
}
