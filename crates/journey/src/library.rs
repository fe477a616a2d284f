//! Provides every version of the documents: the newest, which new enrolments use, and older ones, which are loaded on
//! demand.
//!
//! Versions are immutable, so reloading one gives the same result. A library is a snapshot that lends out its versions
//! without a lock. A *sweep* replaces it with [a successor](DefinitionsLibrary::swept) that lacks the idle versions.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

use baton_model::budget::Budget;
use baton_model::ids::DefinitionsVersion;
use baton_model::money::Money;
use baton_model::send::{Category, SendAttributes};
use baton_model::taxonomy::Channel;
use baton_model::text_id::{ChannelId, JourneyId, StepId, TemplateId};
use baton_rules::RuleReads;

use crate::affected_customers::AffectedCustomers;
use crate::definitions::Definitions;
use crate::journey::Journey;
use crate::step::message::MessageStep;
use crate::step::{JourneyStep, StepKind};
use crate::template::Template;
use crate::timetable::Timetable;

/// The most versions that stay in memory although they were not used since the last sweep: the most recently used ones.
const IDLE_VERSIONS_MAX: usize = 32;

/// After this many sweeps without use a version leaves memory in any case.
const IDLE_SWEEPS_MAX: u32 = 60;

/// The maximum number of versions that are compared to find the customers affected by publishes. Beyond it, every
/// customer counts as affected.
const COMPARED_MAX: u64 = 32;

/// The versions of the documents.
#[derive(Debug, Clone)]
pub struct DefinitionsLibrary {
    current: Arc<CompiledVersion>,
    /// Versions that are never unloaded, the current one included.
    resident: BTreeMap<DefinitionsVersion, Arc<CompiledVersion>>,
    archive: Option<Arc<dyn VersionArchive>>,
    /// The archive's versions before the current one, by number.
    slots: Vec<Arc<VersionSlot>>,
}

/// Where published versions are stored.
pub trait VersionArchive: fmt::Debug + Send + Sync {
    /// Compiles a published version. It shares with `base`, an older or a newer one, what did not change in between.
    /// May block.
    fn load(&self, version: DefinitionsVersion, base: &CompiledVersion) -> Result<CompiledVersion, LoadVersionError>;
}

/// A published version cannot be read or compiled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("version {version} of the documents cannot be compiled: {reason}")]
pub struct LoadVersionError {
    /// The version.
    pub version: DefinitionsVersion,
    /// What is wrong.
    pub reason: String,
}

/// One compiled version.
#[derive(Debug)]
pub struct CompiledVersion {
    /// Its documents.
    pub definitions: Arc<Definitions>,
    /// The version that last changed each journey.
    pub last_changed: BTreeMap<JourneyId, DefinitionsVersion>,
    /// The version that last changed or deleted each template.
    pub templates_changed: BTreeMap<TemplateId, DefinitionsVersion>,
    date_reads: Option<RuleReads>,
    /// Only built for a version under which customers decide.
    timetable: OnceLock<Timetable>,
}

impl CompiledVersion {
    /// Creates a version. `last_changed` maps each journey to the version that last changed it.
    pub fn new(definitions: Arc<Definitions>, last_changed: BTreeMap<JourneyId, DefinitionsVersion>) -> Self {
        let mut dates: Option<RuleReads> = None;
        for reads in
            definitions.journeys.values().flat_map(|journey| &journey.steps).filter_map(JourneyStep::date_reads)
        {
            dates.get_or_insert_default().merge(reads);
        }
        Self {
            definitions,
            last_changed,
            templates_changed: BTreeMap::new(),
            date_reads: dates,
            timetable: OnceLock::new(),
        }
    }
}

/// The cache entry of an archived version. Successive libraries share it until the version is unloaded.
#[derive(Debug, Default)]
struct VersionSlot {
    version: OnceLock<Arc<CompiledVersion>>,
    is_used: AtomicBool,
    idle_sweeps: AtomicU32,
}

impl DefinitionsLibrary {
    /// A library before the first publish: its current version is the empty set, 0.
    pub fn new() -> Self {
        let current = Arc::new(CompiledVersion::new(Arc::new(Definitions::empty()), BTreeMap::new()));
        let resident = BTreeMap::from([(DefinitionsVersion(0), Arc::clone(&current))]);
        Self { current, resident, archive: None, slots: Vec::new() }
    }

    /// The successor of this library in which the archive's `version` is the current one. Loads only that version.
    pub fn advanced(
        &self,
        archive: Arc<dyn VersionArchive>,
        version: DefinitionsVersion,
    ) -> Result<Self, LoadVersionError> {
        let current = Arc::new(archive.load(version, &self.current)?);
        let mut slots = self.swept().slots;
        slots.resize_with(index(version), Arc::default);
        // The empty set has nothing to share, so it must not become the nearest version.
        if let Some(slot) = slots.get(index(self.current().version)).filter(|_| self.archive.is_some()) {
            slot.version.get_or_init(|| Arc::clone(&self.current));
        }
        let mut resident = Self::new().resident;
        resident.insert(version, Arc::clone(&current));
        Ok(Self { current, resident, archive: Some(archive), slots })
    }

    /// The successor of this library without the versions that are idle. One that was used since the last sweep always
    /// stays.
    #[must_use]
    pub fn swept(&self) -> Self {
        let mut idle = Vec::new();
        for (number, slot) in self.slots.iter().enumerate().filter(|(_, slot)| slot.version.get().is_some()) {
            if slot.is_used.swap(false, Ordering::Relaxed) {
                slot.idle_sweeps.store(0, Ordering::Relaxed);
            } else {
                idle.push((slot.idle_sweeps.fetch_add(1, Ordering::Relaxed), Reverse(number)));
            }
        }
        idle.sort_unstable();
        let mut next = self.clone();
        for (rank, (sweeps, Reverse(number))) in idle.into_iter().enumerate() {
            if rank >= IDLE_VERSIONS_MAX || sweeps >= IDLE_SWEEPS_MAX {
                next.slots[number] = Arc::default();
            }
        }
        next
    }

    /// The newest version; what new enrolments use.
    pub fn current(&self) -> &Arc<Definitions> {
        &self.current.definitions
    }

    /// The timetable of the newest version.
    pub fn timetable(&self) -> &Timetable {
        let CompiledVersion { definitions, last_changed, timetable, .. } = &*self.current;
        timetable.get_or_init(|| Timetable::new(definitions, last_changed))
    }

    /// Returns a version, or `None` if it was never published. Blocks if it has to be loaded.
    pub fn load(&self, version: DefinitionsVersion) -> Result<Option<&Arc<Definitions>>, LoadVersionError> {
        Ok(self.find(version)?.map(|found| &found.definitions))
    }

    /// Like [`Self::load`], but for use within a decision. Panics if the version cannot be loaded, which makes the
    /// command a dead letter. Deciding as if the version did not exist would drop messages.
    pub fn version(&self, version: DefinitionsVersion) -> Option<&Arc<Definitions>> {
        self.get(version).map(|found| &found.definitions)
    }

    /// A channel as it is now or, if it was deleted, as it was at `version`. Reports about its messages still arrive.
    pub fn channel(&self, id: &ChannelId, version: DefinitionsVersion) -> Option<&Channel> {
        self.current().taxonomy.channels.get(id).or_else(|| self.version(version)?.taxonomy.channels.get(id))
    }

    /// The message step that a send came from.
    pub fn message_step(
        &self,
        version: DefinitionsVersion,
        journey: &JourneyId,
        step: &StepId,
    ) -> Option<&MessageStep> {
        let (_, step) = self.version(version)?.journeys.get(journey)?.find(step)?;
        if let StepKind::Message(message) = &step.kind { Some(message) } else { None }
    }

    /// The template that a send is rendered from.
    pub fn template(&self, send: &SendAttributes) -> Option<&Template> {
        self.version(send.template_version())?.templates.get(&send.template)
    }

    /// What a send costs: the current price of its channel, and what its step adds.
    pub fn costs(&self, send: &SendAttributes) -> (Money, Money) {
        let channel = self.channel(&send.channel, send.version).map(|channel| channel.cost);
        let step = self.message_step(send.version, &send.journey, &send.step).map(|message| message.cost);
        (channel.unwrap_or_default(), step.unwrap_or_default())
    }

    /// The budget that a send is charged to: that of its journey as it is now or, if it was deleted, as it was last.
    pub fn budget(&self, send: &SendAttributes) -> Option<Budget> {
        let journey = self.current().journeys.get(&send.journey);
        let journey = journey.or_else(|| {
            let deleted = self.current().deletions.deleted.get(&send.journey)?;
            self.version(DefinitionsVersion(deleted.0 - 1))?.journeys.get(&send.journey)
        })?;
        journey.budget.filter(|_| send.category != Category::Transactional)
    }

    /// Whether a version is in memory.
    pub fn is_loaded(&self, version: DefinitionsVersion) -> bool {
        self.resident.contains_key(&version) || self.loaded(index(version)).is_some()
    }

    /// Returns the facts from which a version's delay steps compute their dates, or `None` if no step waits for a date.
    pub fn date_reads(&self, version: DefinitionsVersion) -> Option<&RuleReads> {
        self.get(version)?.date_reads.as_ref()
    }

    /// Returns the version that last changed a journey, as of `version`. Publishes of other documents do not count.
    pub fn last_changed(&self, journey: &JourneyId, version: DefinitionsVersion) -> DefinitionsVersion {
        self.get(version).and_then(|found| found.last_changed.get(journey)).copied().unwrap_or(version)
    }

    /// Returns the revisions of a journey up to `version`, newest first, each with the version that published it. Stops
    /// after the oldest one published after `after`, or at a version without the journey.
    pub fn revisions<'l>(
        &'l self,
        journey: &'l JourneyId,
        after: DefinitionsVersion,
        mut version: DefinitionsVersion,
    ) -> impl Iterator<Item = (DefinitionsVersion, &'l Arc<Journey>)> {
        std::iter::from_fn(move || {
            let at = Some(version).filter(|at| *at > after)?;
            let form = self.version(at)?.journeys.get(journey)?;
            let since = self.last_changed(journey, at);
            version = DefinitionsVersion(since.0.saturating_sub(1));
            (since > after).then_some((since, form))
        })
    }

    /// Returns the last version with each form that a template has had since `after`, newest first, beginning with
    /// `newest`. A change of a template that it renders counts too.
    pub(crate) fn template_revisions<'l>(
        &'l self,
        id: &'l TemplateId,
        after: DefinitionsVersion,
        newest: DefinitionsVersion,
    ) -> impl Iterator<Item = &'l Definitions> {
        let load =
            move |version| Some(version).filter(|version| *version > after).and_then(|version| self.get(version));
        let previous = move |later: &&CompiledVersion| {
            let ids = later.definitions.with_rendered(id);
            let changed = ids.iter().filter_map(|id| later.templates_changed.get(id.as_str())).max()?;
            load(DefinitionsVersion(changed.0.checked_sub(1)?))
        };
        // `successors` would load each version one step before it is needed.
        let mut last = None;
        std::iter::from_fn(move || {
            last = Some(last.as_ref().map_or_else(|| load(newest), previous)?);
            last.map(|found| &*found.definitions)
        })
    }

    /// Returns the customers affected by the publishes after `version`. Reverted publishes count, because some
    /// customers may have switched to them.
    pub fn affected_since(&self, version: DefinitionsVersion) -> AffectedCustomers {
        let current = self.current().version.0;
        if current.saturating_sub(version.0) > COMPARED_MAX {
            return AffectedCustomers::All;
        }
        let Ok(Some(mut before)) = self.load(version) else { return AffectedCustomers::All };
        let mut concerned = AffectedCustomers::None;
        for later in (version.0 + 1..=current).filter_map(|later| self.load(DefinitionsVersion(later)).transpose()) {
            let Ok(later) = later else { return AffectedCustomers::All };
            concerned = concerned.union(later.affected_since(before));
            if concerned == AffectedCustomers::All {
                break;
            }
            before = later;
        }
        concerned
    }

    /// Adds a version that stays in memory; it becomes the current one if it is newer. A version that is there already
    /// stays as it is.
    pub fn insert(&mut self, definitions: Arc<Definitions>) {
        let version = definitions.version;
        if self.resident.contains_key(&version) {
            return;
        }
        let before = self.resident.range(..version).next_back().map(|(_, before)| before);
        let since = |(id, journey): (&JourneyId, &Arc<Journey>)| {
            let is_same = |known: &Arc<Journey>| known.digest == journey.digest;
            let same = before.filter(|before| before.definitions.journeys.get(id).is_some_and(is_same));
            (id.clone(), same.and_then(|before| before.last_changed.get(id)).copied().unwrap_or(version))
        };
        let since = definitions.journeys.iter().map(since).collect();
        let mut templates_changed = before.map_or_default(|before| before.templates_changed.clone());
        let earlier = before.map(|before| &before.definitions.templates);
        let ids = definitions.templates.keys().chain(earlier.into_iter().flat_map(BTreeMap::keys));
        let changed = ids.filter(|id| earlier.and_then(|all| all.get(*id)) != definitions.templates.get(*id));
        templates_changed.extend(changed.map(|id| (id.clone(), version)));
        let inserted = Arc::new(CompiledVersion { templates_changed, ..CompiledVersion::new(definitions, since) });
        if version > self.current().version {
            self.current = Arc::clone(&inserted);
        }
        self.resident.insert(version, inserted);
    }

    #[inline]
    fn get(&self, version: DefinitionsVersion) -> Option<&CompiledVersion> {
        if version == self.current().version {
            return Some(&self.current);
        }
        self.find(version).unwrap_or_else(|error| panic!("{error}"))
    }

    fn find(&self, version: DefinitionsVersion) -> Result<Option<&CompiledVersion>, LoadVersionError> {
        if let Some(found) = self.resident.get(&version) {
            return Ok(Some(found));
        }
        let (Some(archive), Some(slot)) = (&self.archive, self.slots.get(index(version))) else { return Ok(None) };
        // Read first, so that threads do not take the cache line from each other.
        if !slot.is_used.load(Ordering::Relaxed) {
            slot.is_used.store(true, Ordering::Relaxed);
        }
        if let Some(found) = slot.version.get() {
            return Ok(Some(found));
        }
        let loaded = Arc::new(archive.load(version, self.nearest(index(version)))?);
        Ok(Some(slot.version.get_or_init(|| loaded)))
    }

    /// The archived version in memory from which the fewest publishes lead to `number`.
    fn nearest(&self, number: usize) -> &CompiledVersion {
        let newest = DefinitionsVersion(self.slots.len() as u64);
        let mut around =
            (1..self.slots.len() - number).flat_map(|distance| [number + distance, number.saturating_sub(distance)]);
        around.find_map(|other| self.loaded(other)).unwrap_or_else(|| &self.resident[&newest])
    }

    fn loaded(&self, number: usize) -> Option<&CompiledVersion> {
        self.slots.get(number)?.version.get().map(Arc::as_ref)
    }
}

impl Default for DefinitionsLibrary {
    fn default() -> Self {
        Self::new()
    }
}

fn index(version: DefinitionsVersion) -> usize {
    usize::try_from(version.0).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests;
