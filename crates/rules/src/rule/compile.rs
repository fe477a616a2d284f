//! Compiles rule documents into conditions. It checks names, windows and bounds, and collects the facts that are read.

use std::fmt::Display;
use std::sync::Arc;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::document_kind::DocumentKind;
use baton_model::format::DataFormat;
use baton_model::text_id::{EventName, SegmentId};

use super::aggregate::AggregateCondition;
use super::condition::{RandomSample, RuleCondition};
use super::did::DidCondition;
use super::message::MessageCondition;
use super::named_number::{CAUSE_PROPERTY, NAME_BYTES_MAX, SEGMENT_PROPERTY};
use super::occurrences::EventSelection;
use super::score::{ScoreCondition, ScoreScale};
use super::selector::EventSelector;
use super::sequence::SequenceCondition;
use super::ticket::TicketCondition;
use crate::document::{
    AT_LEAST_DEFAULT, AggregateBounds, AggregateDocument, AggregateFunction, CountBounds, DidDocument,
    MessageRuleDocument, RandomRuleDocument, RuleDocument, STATUS_DEFAULT, STEPS_MAX, STEPS_MIN, ScoreRuleDocument,
    SequenceDocument, SequenceStepDocument,
};
use crate::error::RuleErrors;
use crate::expression::Expression;
use crate::names::RuleNames;
use crate::reads::RuleReads;
use crate::reference::{HasReferences, ReferenceTarget};
use crate::site::RuleSite;
use crate::window::EventWindow;

/// Compiles one rule.
pub(super) struct RuleCompiler<'c, 'n> {
    site: RuleSite,
    names: &'c RuleNames<'n>,
    errors: &'c mut RuleErrors,
    reads: &'c mut RuleReads,
    /// Inside the `where` of a `did` or `aggregate`.
    in_filter: bool,
    depth: usize,
}

impl<'c, 'n> RuleCompiler<'c, 'n> {
    /// The maximum nesting of a rule. A deeper one would be unreadable, and would need a large stack.
    const DEPTH_MAX: usize = 16;
    /// The most names an error lists.
    const NAMES_MAX: usize = 10;

    pub(super) fn new(
        site: RuleSite,
        names: &'c RuleNames<'n>,
        errors: &'c mut RuleErrors,
        reads: &'c mut RuleReads,
    ) -> Self {
        Self { site, names, errors, reads, in_filter: false, depth: 0 }
    }

    /// Compiles a node. Returns `None` after recording an error.
    pub(super) fn condition(&mut self, document: &RuleDocument) -> Option<RuleCondition> {
        if self.depth == Self::DEPTH_MAX {
            return self.error(format!(
                "the rule is nested deeper than {} levels: move part of it into a segment",
                Self::DEPTH_MAX
            ));
        }
        self.depth += 1;
        let condition = match document {
            RuleDocument::All(parts) => self.parts("all", parts).map(RuleCondition::All),
            RuleDocument::Any(parts) => self.parts("any", parts).map(RuleCondition::Any),
            RuleDocument::Not(part) => {
                self.at("not", |compiler| compiler.condition(part)).map(Box::new).map(RuleCondition::Not)
            }
            RuleDocument::Expr(source) => self.expression(source),
            _ if self.in_filter => self.error(
                "`where` filters a single event and only supports `expr`, `all`, `any` and `not`: move this rule out \
                 of `where` and combine the two with `all`",
            ),
            document => self.fact(document),
        };
        self.depth -= 1;
        condition
    }

    /// Compiles a node that reads more than a single event.
    fn fact(&mut self, document: &RuleDocument) -> Option<RuleCondition> {
        match document {
            RuleDocument::Did(did) => self.at("did", |compiler| compiler.did(did)).map(RuleCondition::Did),
            RuleDocument::Aggregate(aggregate) => {
                self.at("aggregate", |compiler| compiler.aggregate(aggregate)).map(RuleCondition::Aggregate)
            }
            RuleDocument::Segment(segment) => {
                self.reads.segments.insert(segment.clone());
                self.check_document_reference(DocumentKind::Segment, segment, self.names.segments.iter())?;
                Some(RuleCondition::Segment(segment.clone()))
            }
            RuleDocument::Subscribed(topic) => {
                self.reads.subscriptions = true;
                self.check_document_reference(DocumentKind::Topic, topic, self.names.taxonomy.topics.keys())?;
                Some(RuleCondition::Subscribed(topic.clone()))
            }
            RuleDocument::Consent(purpose) => {
                self.reads.consents = true;
                self.check_document_reference(DocumentKind::Purpose, purpose, self.names.taxonomy.purposes.keys())?;
                Some(RuleCondition::Consent(purpose.clone()))
            }
            RuleDocument::Reachable(channel) => {
                self.reads.addresses = true;
                self.check_document_reference(DocumentKind::Channel, channel, self.names.taxonomy.channels.keys())?;
                Some(RuleCondition::Reachable(Box::new(self.names.taxonomy.channels.get(channel)?.clone())))
            }
            RuleDocument::InJourney(journey) => {
                self.reads.journeys.insert(journey.clone());
                self.check_document_reference(DocumentKind::Journey, journey, self.names.journeys.keys())?;
                Some(RuleCondition::InJourney(journey.clone()))
            }
            RuleDocument::Ticket(ticket) => {
                self.reads.tickets = true;
                Some(RuleCondition::Ticket(TicketCondition {
                    open: ticket.open,
                    severities: ticket.severity.0.clone(),
                }))
            }
            RuleDocument::Message(message) => {
                self.at("message", |compiler| compiler.message(message)).map(RuleCondition::Message)
            }
            RuleDocument::Sequence(sequence) => {
                self.at("sequence", |compiler| compiler.sequence(sequence)).map(RuleCondition::Sequence)
            }
            RuleDocument::Score(score) => self.at("score", |compiler| compiler.score(score)).map(RuleCondition::Score),
            RuleDocument::Random(RandomRuleDocument { seed, below }) => {
                if !(*below > 0.0 && *below < 1.0) {
                    return self.error(format!(
                        "invalid `below: {below}`: expected a fraction greater than 0 and less than 1"
                    ));
                }
                Some(RuleCondition::Random(RandomSample { seed: seed.clone(), below: *below }))
            }
            RuleDocument::All(_) | RuleDocument::Any(_) | RuleDocument::Not(_) | RuleDocument::Expr(_) => {
                self.condition(document)
            }
        }
    }

    fn parts(&mut self, word: &str, parts: &[RuleDocument]) -> Option<Vec<RuleCondition>> {
        let compile = |(index, part)| self.at(format!("{word}[{index}]"), |compiler| compiler.condition(part));
        let parts: Vec<_> = parts.iter().enumerate().map(compile).collect();
        parts.into_iter().collect()
    }

    fn expression(&mut self, source: &str) -> Option<RuleCondition> {
        // An id may also be a valid expression, such as `true`.
        if self.looks_like_segment(source)
            && Expression::compile_condition(source, self.site, &mut RuleErrors::default()).is_none()
        {
            return self.error(format!(
                "`{source}` is not a rule: write `{{segment: {source}}}` for a segment, or an expression such as \
                 `customer.traits.plan == 'pro'`"
            ));
        }
        let expression = Expression::compile_condition(source, self.site, self.errors)?;
        self.reads.merge(expression.reads());
        for reference in expression.references() {
            self.errors.add_reference(reference.referent);
        }
        Some(RuleCondition::Expr(expression))
    }

    /// Whether the author may have meant a segment: one is allowed here, and `source` is its id or a single word.
    fn looks_like_segment(&self, source: &str) -> bool {
        let Ok(id) = source.parse::<SegmentId>() else { return false };
        let is_word = source.starts_with(char::is_alphabetic)
            && source.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
        !self.in_filter && (is_word || self.names.segments.contains(&id))
    }

    fn did(&mut self, did: &DidDocument) -> Option<DidCondition> {
        self.refer_to_event(&did.event);
        self.refer_to_window(did.within.map(ReferenceTarget::EventWindow));
        let window = EventWindow::compile(did.within.as_ref(), did.since.as_ref(), did.between.as_ref(), self.errors);
        let filter = self.filter(did.filter.as_deref());
        let times = self.at("times", |compiler| compiler.times(did.times));
        let times = times?;
        let filter = filter?;
        let filter_moves = filter.as_ref().is_some_and(|(_, reads)| reads.now);
        // The newest n matches decide whether there are at least n, unless the filter's result can change over time.
        let needs_all = *times.end() != usize::MAX || filter_moves || did.name.is_some();
        let newest = if needs_all { usize::MAX } else { *times.start() };
        let selection = self.selection(Some(&did.event), filter, Vec::new(), window?, newest, did.unsigned).lasting();
        self.check_name(did.name.as_deref())?;
        Some(DidCondition { selection, times, name: did.name.as_deref().map(Box::from) })
    }

    fn sequence(&mut self, sequence: &SequenceDocument) -> Option<SequenceCondition> {
        let SequenceDocument { steps, within, strict, unsigned } = sequence;
        if !(STEPS_MIN..=STEPS_MAX).contains(&steps.len()) {
            return self.error(format!(
                "a sequence must have {STEPS_MIN} to {STEPS_MAX} `steps`, found {}: use `did` for a single event",
                steps.len()
            ));
        }
        self.refer_to_window(within.map(ReferenceTarget::EventWindow));
        let window = EventWindow::compile(within.as_ref(), None, None, self.errors);
        let filter = |(index, step): (usize, &SequenceStepDocument)| {
            self.at(format!("steps[{index}]"), |compiler| {
                compiler.refer_to_event(&step.event);
                compiler.filter(step.filter.as_deref())
            })
        };
        // Compile all filters before returning, so that every error is reported.
        let filters: Vec<_> = steps.iter().enumerate().map(filter).collect();
        let window = window?;
        let filters = filters.into_iter().collect::<Option<Vec<_>>>()?;
        let everything = strict.then(|| self.selection(None, None, Vec::new(), window.clone(), usize::MAX, *unsigned));
        let steps = steps.iter().zip(filters);
        let steps = steps.map(|(step, filter)| {
            self.selection(Some(&step.event), filter, Vec::new(), window.clone(), usize::MAX, *unsigned)
        });
        Some(SequenceCondition { steps: steps.collect(), window, all_events: everything })
    }

    fn times(&mut self, times: Option<CountBounds>) -> Option<std::ops::RangeInclusive<usize>> {
        let range = match times.unwrap_or(CountBounds { at_least: Some(AT_LEAST_DEFAULT), ..CountBounds::default() }) {
            CountBounds { exactly: Some(times), at_least: None, at_most: None } => times as usize..=times as usize,
            CountBounds { exactly: Some(_), .. } => {
                return self.error("`exactly` cannot be combined with `at_least` or `at_most`");
            }
            CountBounds { at_least: None, at_most: None, .. } => {
                return self.error("`times` is empty: expected `at_least`, `at_most` or `exactly`");
            }
            CountBounds { at_least: Some(0), at_most: None, .. } => {
                return self.error("`at_least: 0` is always true: use `at_least: 1`, or remove the rule");
            }
            CountBounds { at_least, at_most, .. } => {
                let most = at_most.map_or(usize::MAX, |most| most as usize);
                at_least.unwrap_or(0) as usize..=most
            }
        };
        if range.is_empty() { self.error("`at_least` must not be greater than `at_most`") } else { Some(range) }
    }

    fn aggregate(&mut self, aggregate: &AggregateDocument) -> Option<AggregateCondition> {
        self.refer_to_event(&aggregate.event);
        self.refer_to_window(aggregate.within.map(ReferenceTarget::EventWindow));
        let window = EventWindow::compile(aggregate.within.as_ref(), None, None, self.errors);
        let filter = self.filter(aggregate.filter.as_deref());
        let bounds = self.at("is", |compiler| compiler.bounds(aggregate.function, &aggregate.is));
        let property: Vec<String> =
            aggregate.property.iter().flat_map(|path| path.split('.')).map(str::to_owned).collect();
        if property.is_empty() && aggregate.function != AggregateFunction::Count {
            let name = aggregate.function.name();
            return self.error(format!("`fn: {name}` requires a `property`, such as `property: total`"));
        }
        if property.iter().any(String::is_empty) {
            return self.error("`property` must name a field of `event.properties`, such as `total` or `cart.total`");
        }
        if let Some(name) = property.first() {
            self.errors.add_reference_at("property", ReferenceTarget::Property(name.clone()));
        }
        let selection = self
            .selection(Some(&aggregate.event), filter?, property, window?, usize::MAX, aggregate.unsigned)
            .lasting();
        let AggregateDocument { function, name, .. } = aggregate;
        // These return an event's own text, which may be from an unsigned browser event.
        if name.is_some() && matches!(function, AggregateFunction::First | AggregateFunction::Last) {
            return self.error(format!("`as` names only numbers: remove it from `fn: {}`", function.name()));
        }
        self.check_name(name.as_deref())?;
        Some(AggregateCondition {
            selection,
            function: *function,
            bounds: bounds?,
            name: name.as_deref().map(Box::from),
        })
    }

    /// Checks the `as` of a count or an aggregate.
    fn check_name(&mut self, name: Option<&str>) -> Option<()> {
        let Some(name) = name else { return Some(()) };
        self.at("as", |compiler| {
            // Scores are known only where a segment is compiled.
            if compiler.names.scores.is_none() {
                return compiler.error("only the rule of a segment can name a number: remove `as`");
            }
            let is_word = name.starts_with(|sign: char| sign.is_ascii_alphabetic())
                && name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_');
            if !is_word || name.len() > NAME_BYTES_MAX || [SEGMENT_PROPERTY, CAUSE_PROPERTY].contains(&name) {
                return compiler.error(format!(
                    "invalid name `{name}`: expected up to {NAME_BYTES_MAX} letters, digits or `_`, such as `orders`, \
                     other than `{SEGMENT_PROPERTY}` and `{CAUSE_PROPERTY}`"
                ));
            }
            Some(())
        })
    }

    fn bounds(&mut self, function: AggregateFunction, bounds: &AggregateBounds) -> Option<AggregateBounds> {
        let numbers = [bounds.gt, bounds.gte, bounds.lt, bounds.lte];
        if bounds.eq.is_none() && numbers.iter().all(Option::is_none) {
            return self.error("`is` is empty: expected `gt`, `gte`, `lt`, `lte` or `eq`");
        }
        if numbers.iter().flatten().any(|number| !number.is_finite()) {
            return self.error("`gt`, `gte`, `lt` and `lte` must be finite numbers");
        }
        let number = bounds.eq.as_ref().is_none_or(|eq| eq.as_number().is_some());
        if !number && !matches!(function, AggregateFunction::First | AggregateFunction::Last) {
            return self.error(format!("`fn: {}` returns a number, so `eq` must be a number", function.name()));
        }
        Some(bounds.clone())
    }

    fn message(&mut self, message: &MessageRuleDocument) -> Option<MessageCondition> {
        self.reads.sends = true;
        if let Some(journey) = &message.journey {
            self.check_document_reference(DocumentKind::Journey, journey, self.names.journeys.keys())?;
        }
        if let Some(step) = &message.step {
            let journeys = self.names.journeys.iter();
            let named = journeys.filter(|(id, _)| message.journey.as_ref().is_none_or(|journey| journey == *id));
            self.check_known(DiagnosticCode::InvalidValue, "step", step, named.flat_map(|(_, steps)| steps))?;
        }
        if let Some(channel) = &message.channel {
            self.check_document_reference(DocumentKind::Channel, channel, self.names.taxonomy.channels.keys())?;
        }
        let mut statuses = message.status.0.clone();
        if statuses.is_empty() {
            statuses.push(STATUS_DEFAULT);
        }
        let window = EventWindow::compile(message.within.as_ref(), None, None, self.errors)?;
        self.reads.zone |= window.reads_zone();
        let MessageRuleDocument { journey, step, channel, opened_by, .. } = message.clone();
        self.refer_to_window(message.within.map(ReferenceTarget::MessageWindow));
        self.errors.add_reference(ReferenceTarget::Reports {
            journey: journey.clone(),
            step: step.clone(),
            statuses: statuses.clone(),
        });
        let times = self.at("times", |compiler| compiler.times(message.times))?;
        let is_counted = message.times.is_some();
        Some(MessageCondition { journey, step, channel, opened_by, statuses, window, times, is_counted })
    }

    fn score(&mut self, ScoreRuleDocument { id, at_least, at_most }: &ScoreRuleDocument) -> Option<ScoreCondition> {
        let Some(scores) = self.names.scores else {
            return self
                .error("only a segment can read a score: move this rule into one, and write `{segment: ID}` here");
        };
        self.check_document_reference(DocumentKind::Score, id, scores.keys())?;
        let score = Arc::clone(scores.get(id)?);
        let mut bounds = at_least.iter().chain(at_most);
        let range = at_least.map_or(i64::MIN, i64::from)..=at_most.map_or(i64::MAX, i64::from);
        if range.is_empty() || at_least.or(*at_most).is_none() {
            return self.error("expected `at_least`, `at_most`, or both with the lower number in `at_least`");
        }
        if score.scale != ScoreScale::Points && bounds.any(|bound| !(0..=100).contains(bound)) {
            return self.error(format!("the score `{id}` is a chance in per cent: expected bounds from 0 to 100"));
        }
        for signal in &score.signals {
            self.reads.merge(signal.rule.reads());
        }
        Some(ScoreCondition { score, range, without_fit: false })
    }

    /// Compiles an optional `where`. The outer `None` means that an error was recorded.
    #[expect(clippy::option_option, reason = "all methods of the compiler return `None` for an error")]
    fn filter(&mut self, filter: Option<&RuleDocument>) -> Option<Option<(RuleCondition, RuleReads)>> {
        let Some(filter) = filter else {
            return Some(None);
        };
        let mut reads = RuleReads::default();
        let condition = self.errors.at("where", |errors| {
            let site = RuleSite { event: true, vars: false, ..self.site };
            let inner =
                RuleCompiler { site, names: self.names, errors, reads: &mut reads, in_filter: true, depth: self.depth };
            { inner }.condition(filter)
        });
        // In a filter, `event` is each event of the history in turn, not the event being processed.
        reads.event = false;
        self.reads.merge(&reads);
        condition.map(|condition| Some((condition, reads)))
    }

    /// Without `event` it selects all events.
    fn selection(
        &mut self,
        event: Option<&EventName>,
        filter: Option<(RuleCondition, RuleReads)>,
        property: Vec<String>,
        window: EventWindow,
        newest: usize,
        unsigned: Option<bool>,
    ) -> EventSelection {
        if unsigned.is_some() {
            self.errors.add_reference_at("unsigned", ReferenceTarget::Format(DataFormat::UNSIGNED_IN_RULES));
        }
        self.reads.events.extend(event.cloned());
        self.reads.all_events |= event.is_none();
        self.reads.zone |= window.reads_zone();
        EventSelection {
            selector: Arc::new(EventSelector::new(event.cloned(), filter, property, unsigned == Some(true))),
            window,
            newest_max: newest,
            is_lasting: false,
        }
    }

    /// Records a reference to a document, and an error if it does not exist.
    fn check_document_reference<'i, I: Display + PartialEq + 'i>(
        &mut self,
        kind: DocumentKind,
        id: &I,
        all: impl Iterator<Item = &'i I> + Clone,
    ) -> Option<()> {
        self.errors.add_reference(ReferenceTarget::Document(kind, id.to_string()));
        self.check_known(DiagnosticCode::UnknownDocument, &kind.name().to_lowercase(), id, all)
    }

    fn refer_to_event(&mut self, event: &EventName) {
        self.errors.add_reference_at("event", ReferenceTarget::Event(event.to_string()));
    }

    fn refer_to_window(&mut self, window: Option<ReferenceTarget>) {
        if let Some(window) = window {
            self.errors.add_reference_at("within", window);
        }
    }

    /// Records an error unless `id` is in `all`.
    fn check_known<'i, I: Display + PartialEq + 'i>(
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
        self.errors.add_coded(code, format!("unknown {what} `{id}`: {there}{rest}"));
        None
    }

    fn at<T>(&mut self, step: impl Into<String>, compile: impl FnOnce(&mut RuleCompiler<'_, 'n>) -> T) -> T {
        let Self { site, names, errors, reads, in_filter, depth } = self;
        errors.at(step, |errors| {
            let mut inner = RuleCompiler { site: *site, names, errors, reads, in_filter: *in_filter, depth: *depth };
            compile(&mut inner)
        })
    }

    fn error<T>(&mut self, message: impl Into<String>) -> Option<T> {
        self.errors.add(message);
        None
    }
}
