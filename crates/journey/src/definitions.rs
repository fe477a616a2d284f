//! The documents of one version, compiled together: everything that a journey names is in the same set.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::Policies;
use baton_learning::Fit;
use baton_learning::engagement::{self, EngagementFit};
use baton_model::ids::DefinitionsVersion;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{
    CatalogId, ClassifierId, FitId, JourneyId, MeasureId, PurposeId, RecommenderId, ScoreId, SegmentId, SourceId,
    SyncId, TemplateId, TopicId,
};
use baton_model::value::Value;
use baton_rules::EventSelectors;
use jiff::tz::TimeZone;

use crate::affected_customers::AffectedCustomers;
use crate::broadcast::BroadcastIntervention;
use crate::catalog::Catalog;
use crate::classifier::ClassifierDefinition;
use crate::document::{DocumentKind, ONLY_ID};
use crate::index::DependencyIndex;
use crate::journey::{EntryTrigger, Journey, RunningPolicy};
use crate::measure::EventMeasure;
use crate::publish::TopicTexts;
use crate::rebuild::SegmentRebuild;
use crate::recommender::RecommenderDefinition;
use crate::references::{DocumentKey, DocumentReferences};
use crate::revenue::Revenue;
use crate::score::Score;
use crate::segment::Segment;
use crate::sync::ListSync;
use crate::template::Template;

/// The compiled documents of one published version.
#[derive(Debug, Clone)]
pub struct Definitions {
    /// The version number.
    pub version: DefinitionsVersion,
    /// The kind and id of every document.
    pub documents: BTreeSet<DocumentKey>,
    /// The display names of documents, by kind and id.
    pub names: BTreeMap<(DocumentKind, String), String>,
    /// The documents that [short forms](crate::short_forms) stand for, each with the one that has its short form.
    pub owners: BTreeMap<DocumentKey, DocumentKey>,
    /// The text that is inserted into other documents, by name.
    pub(crate) values: Option<Arc<BTreeMap<String, String>>>,
    /// The purposes that topics name.
    pub(crate) topic_purposes: BTreeMap<TopicId, PurposeId>,
    /// Journeys by id.
    pub journeys: BTreeMap<JourneyId, Arc<Journey>>,
    /// Segments in the order in which they are computed: each after those its rule names.
    pub segments: Vec<Arc<Segment>>,
    /// Policies by id.
    pub policies: Policies,
    /// Templates by id.
    pub templates: BTreeMap<TemplateId, Template>,
    /// Catalogs of items by id.
    pub catalogs: BTreeMap<CatalogId, Catalog>,
    /// Measures by id.
    pub measures: BTreeMap<MeasureId, Arc<EventMeasure>>,
    /// What counts as revenue.
    pub revenue: Option<Arc<Revenue>>,
    /// Scores by id.
    pub scores: BTreeMap<ScoreId, Score>,
    /// Classifiers by id.
    pub classifiers: BTreeMap<ClassifierId, Arc<ClassifierDefinition>>,
    /// Recommenders by id.
    pub recommenders: BTreeMap<RecommenderId, Arc<RecommenderDefinition>>,
    /// Syncs by id.
    pub syncs: BTreeMap<SyncId, Arc<ListSync>>,
    /// The fits (learned parameters) by model.
    pub fits: BTreeMap<FitId, Arc<Fit>>,
    /// Topics, purposes and channels.
    pub taxonomy: Taxonomy,
    /// The names and descriptions of topics that customers see, where documents define them.
    pub topic_texts: BTreeMap<TopicId, TopicTexts>,
    /// The look of the recipient's pages.
    pub brand: Arc<baton_model::brand::Brand>,
    /// Sources of events by id.
    pub event_sources: BTreeMap<SourceId, Arc<baton_source::Source>>,
    /// The journeys that were deleted up to this version.
    pub deletions: Arc<JourneyDeletions>,
    /// When each scheduled journey was last changed, in customer time. Edits of a broadcast that keep `at: now` do not
    /// count.
    pub scheduled_since: BTreeMap<JourneyId, jiff::Timestamp>,
    /// The broadcasts that were cancelled or resumed.
    pub interventions: BTreeMap<JourneyId, BroadcastIntervention>,
    /// The [numbers](baton_source::Source::numbers_after) of the entries of sources in which some have moved.
    pub entry_numbers: BTreeMap<SourceId, Vec<usize>>,
    /// For each measure whose buckets have been changed, the version that last did so.
    pub changed_buckets: BTreeMap<MeasureId, u64>,
    /// The segments that wait for a fit.
    pub rebuilds: BTreeMap<SegmentId, SegmentRebuild>,
    /// What the documents refer to. The texts of templates are compiled elsewhere, which adds their references.
    pub references: DocumentReferences,
    /// Which journeys and segments an input can affect.
    pub index: DependencyIndex,
    /// The journeys by entry trigger.
    pub(crate) entered_by: BTreeMap<EntryTrigger, Vec<Arc<Journey>>>,
    /// The events that the rules of this version read from a customer's history.
    pub selectors: Arc<EventSelectors>,
}

/// What a version remembers of deleted journeys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JourneyDeletions {
    /// Journeys that are not in this version, each with the version that deleted it.
    pub deleted: BTreeMap<JourneyId, DefinitionsVersion>,
    /// A journey's enrolments of versions before this one exit. That still holds after its id is published again.
    pub exit_before: BTreeMap<JourneyId, DefinitionsVersion>,
}

impl JourneyDeletions {
    /// Whether a deletion ends a journey's enrolments of `version`.
    pub fn ends(&self, journey: &JourneyId, version: DefinitionsVersion) -> bool {
        self.exit_before.get(journey).is_some_and(|before| version < *before)
    }
}

impl Definitions {
    /// Returns the fields `timezone` and `language` of the template variable `message`, for a template's default
    /// content.
    pub fn locale_fields(&self, zone: &TimeZone) -> [(String, Value); 2] {
        let language = self.brand.language.as_ref().map_or_else(|| "en".to_owned(), ToString::to_string);
        [
            ("language".to_owned(), Value::String(language)),
            ("timezone".to_owned(), Value::String(baton_model::time::zone_name(zone).into_owned())),
        ]
    }

    /// Returns the key under which a measure's results are stored. Results with other buckets have another.
    pub fn edition_of(&self, measure: &EventMeasure) -> DefinitionsVersion {
        DefinitionsVersion(measure.edition.0 ^ self.changed_buckets.get(&measure.id).copied().unwrap_or_default())
    }

    /// Returns the source with that id, ready to map payloads to events.
    pub fn event_source(&self, id: &str) -> Option<Arc<baton_source::Source>> {
        let source = self.event_sources.get(id)?;
        Some(
            self.entry_numbers
                .get(id)
                .map_or_else(|| Arc::clone(source), |numbers| Arc::new(source.with_numbers(numbers))),
        )
    }

    /// The set before the first publish: version 0, with nothing in it.
    pub fn empty() -> Self {
        Self {
            version: DefinitionsVersion(0),
            documents: BTreeSet::new(),
            names: BTreeMap::new(),
            owners: BTreeMap::new(),
            values: None,
            topic_purposes: BTreeMap::new(),
            journeys: BTreeMap::new(),
            segments: Vec::new(),
            policies: Policies::new(),
            templates: BTreeMap::new(),
            catalogs: BTreeMap::new(),
            measures: BTreeMap::new(),
            revenue: None,
            scores: BTreeMap::new(),
            classifiers: BTreeMap::new(),
            recommenders: BTreeMap::new(),
            syncs: BTreeMap::new(),
            fits: BTreeMap::new(),
            taxonomy: Taxonomy::default(),
            topic_texts: BTreeMap::new(),
            brand: Arc::default(),
            event_sources: BTreeMap::new(),
            deletions: Arc::default(),
            scheduled_since: BTreeMap::new(),
            interventions: BTreeMap::new(),
            entry_numbers: BTreeMap::new(),
            changed_buckets: BTreeMap::new(),
            rebuilds: BTreeMap::new(),
            references: DocumentReferences::default(),
            index: DependencyIndex::default(),
            entered_by: BTreeMap::new(),
            selectors: Arc::default(),
        }
    }

    /// Returns the idle customers who must switch from `before` to this version, because it may enrol them, move or end
    /// their enrolments, or change their segments.
    pub fn affected_since(&self, before: &Self) -> AffectedCustomers {
        let known = |segment: &Arc<Segment>| before.segments.iter().any(|known| known.digest == segment.digest);
        // A topic's default subscription affects the rules that read the topic, and an alias those that count its
        // event.
        let names = (!self.segments.is_empty() && self.taxonomy.topics != before.taxonomy.topics)
            || self.taxonomy.aliases != before.taxonomy.aliases;
        let segments = names || self.segments.len() != before.segments.len() || !self.segments.iter().all(known);
        let reads_taxonomy = |journey: &Arc<Journey>| {
            let reads = journey.entry.schedule.as_ref().map(|schedule| &schedule.candidates.reads);
            reads.is_some_and(|reads| reads.subscriptions || reads.addresses || reads.consents)
        };
        let audiences = self.taxonomy != before.taxonomy && self.journeys.values().any(reads_taxonomy);
        let awaited =
            |set: &Self| set.policies.values().filter(|policy| !policy.awaited.is_empty()).cloned().collect::<Vec<_>>();
        if segments
            || audiences
            || awaited(self) != awaited(before)
            || self.deletions.exit_before != before.deletions.exit_before
        {
            return AffectedCustomers::All;
        }
        // A fit is published by itself, and unless it changes a segment, only later decisions read it.
        let is_next = self.version.0 == before.version.0 + 1;
        if is_next && self.fits.iter().any(|(id, fit)| before.fits.get(id) != Some(fit)) {
            return AffectedCustomers::None;
        }
        let concerned = |journey: &Arc<Journey>| match before.journeys.get(&journey.id) {
            _ if journey.running.policy != RunningPolicy::Pin => AffectedCustomers::All,
            Some(known)
                if known.digest == journey.digest
                    && self.interventions.get(&journey.id) == before.interventions.get(&journey.id) =>
            {
                AffectedCustomers::None
            }
            // Messages may be waiting for the earlier budget.
            Some(known) if known.budget.is_some() && known.budget != journey.budget => AffectedCustomers::All,
            _ if journey.entry.existing.is_some() || journey.running.drain_by.is_some() => AffectedCustomers::All,
            _ => AffectedCustomers::by_schedule(journey),
        };
        self.journeys.values().map(concerned).fold(AffectedCustomers::None, AffectedCustomers::union)
    }

    /// Sets the times and states of schedules for a set that is not stored, as if it replaced `before` at the time
    /// `now`.
    pub fn assume_published(&mut self, before: &Self, now: jiff::Timestamp) {
        let is_immediate = |journey: &Journey| journey.entry.broadcast().is_some_and(|once| once.date.is_none());
        self.interventions = before.interventions.clone();
        self.interventions.retain(|id, intervention| {
            self.journeys
                .get(id)
                .is_none_or(|journey| journey.entry.broadcast().is_some_and(|once| once.start == intervention.start))
        });
        for journey in self.journeys.values().filter(|journey| journey.entry.schedule.is_some()) {
            let is_kept = |known: &&Arc<Journey>| {
                known.digest == journey.digest || (is_immediate(known) && is_immediate(journey))
            };
            let since = before.journeys.get(&journey.id).filter(is_kept).and(before.scheduled_since.get(&journey.id));
            self.scheduled_since.insert(journey.id.clone(), since.copied().unwrap_or(now));
        }
    }

    /// Returns the number of the engagement fit, and its model of when and on which channels customers interact with
    /// messages.
    pub fn engagement(&self) -> Option<(u32, &EngagementFit)> {
        let fit = self.fits.get(engagement::ID)?;
        Some((fit.number, fit.engagement.as_ref()?))
    }

    /// Whether the journey exists or has existed.
    pub fn has_ever_contained(&self, journey: &JourneyId) -> bool {
        self.journeys.contains_key(journey) || self.deletions.deleted.contains_key(journey)
    }

    /// Whether a document that others can refer to exists.
    pub fn contains(&self, kind: DocumentKind, id: &str) -> bool {
        self.ids(kind).any(|known| known == id)
    }

    /// The ids that references of a kind can have.
    pub(crate) fn ids(&self, kind: DocumentKind) -> Box<dyn Iterator<Item = &str> + '_> {
        fn keys<K: Borrow<str>, V>(map: &BTreeMap<K, V>) -> Box<dyn Iterator<Item = &str> + '_> {
            Box::new(map.keys().map(Borrow::borrow))
        }
        match kind {
            DocumentKind::Journey => keys(&self.journeys),
            DocumentKind::Policy => keys(&self.policies),
            DocumentKind::Template => keys(&self.templates),
            DocumentKind::Topic => keys(&self.taxonomy.topics),
            DocumentKind::Purpose => keys(&self.taxonomy.purposes),
            DocumentKind::Channel => keys(&self.taxonomy.channels),
            DocumentKind::Catalog => keys(&self.catalogs),
            DocumentKind::Score => keys(&self.scores),
            DocumentKind::Classifier => keys(&self.classifiers),
            DocumentKind::Recommender => keys(&self.recommenders),
            DocumentKind::Segment => Box::new(self.segments.iter().map(|segment| segment.id.as_str())),
            DocumentKind::Revenue => Box::new(self.revenue.iter().map(|_| ONLY_ID)),
            DocumentKind::Brand => Box::new(self.brand.name.iter().map(|_| ONLY_ID)),
            DocumentKind::Values => Box::new(self.values.iter().map(|_| ONLY_ID)),
            DocumentKind::Source
            | DocumentKind::Measure
            | DocumentKind::Sync
            | DocumentKind::EventAliases
            | DocumentKind::Fit => Box::new(std::iter::empty()),
        }
    }

    /// Removes a document. The set must be compiled again afterwards.
    pub(crate) fn remove(&mut self, kind: DocumentKind, id: &str) {
        let name = (kind, id.to_owned());
        self.documents.remove(&name);
        self.references.remove(&name);
        self.names.remove(&name);
        self.owners.retain(|_, owner| *owner != name);
        match kind {
            DocumentKind::Journey => drop(self.journeys.remove(id)),
            DocumentKind::Segment => self.segments.retain(|segment| segment.id.as_str() != id),
            DocumentKind::Policy => drop(self.policies.remove(id)),
            DocumentKind::Template => drop(self.templates.remove(id)),
            DocumentKind::Topic => {
                self.taxonomy.topics.remove(id);
                self.topic_texts.remove(id);
                self.topic_purposes.remove(id);
            }
            DocumentKind::Purpose => drop(self.taxonomy.purposes.remove(id)),
            DocumentKind::Channel => drop(self.taxonomy.channels.remove(id)),
            DocumentKind::Source => drop(self.event_sources.remove(id)),
            DocumentKind::Catalog => drop(self.catalogs.remove(id)),
            DocumentKind::Measure => drop(self.measures.remove(id)),
            DocumentKind::Score => drop(self.scores.remove(id)),
            DocumentKind::Classifier => drop(self.classifiers.remove(id)),
            DocumentKind::Recommender => drop(self.recommenders.remove(id)),
            DocumentKind::Revenue => self.revenue = None,
            DocumentKind::Brand => self.brand = Arc::default(),
            DocumentKind::Sync => drop(self.syncs.remove(id)),
            DocumentKind::EventAliases => self.taxonomy.aliases.0.clear(),
            DocumentKind::Values => self.values = None,
            DocumentKind::Fit => drop(self.fits.remove(id)),
        }
    }

    /// Returns the journeys with this entry trigger, highest priority first, then by id.
    pub fn entered_by(&self, trigger: &EntryTrigger) -> &[Arc<Journey>] {
        self.entered_by.get(trigger).map_or(&[], Vec::as_slice)
    }
}
