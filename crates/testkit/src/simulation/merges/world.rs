//! The two shards, the clock, and what goes wrong with leaders and calls.

use std::sync::{Arc, LazyLock};

use baton_customer::{CommandResponse, CustomerCommand, DecisionEnvironment, DecisionSettings};
use baton_journey::library::DefinitionsLibrary;
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::ClusterId;
use baton_model::text_id::CustomerId;
use jiff::{SignedDuration, Timestamp};

use super::Plan;
use super::clients::DOCUMENTS;
use super::fault::Fault;
use super::judge::Judge;
use super::node::{Task, Wait};
use super::shard::{Batch, Shard, Step, shard_of};
use crate::seeded::Seeded;
use crate::simulation::documents::{START, publish};

/// How long a storm lasts, and the longest delay of a call in it, in milliseconds.
const STORM: i64 = 8_000;
const LATE: usize = 3_000;

static LIBRARY: LazyLock<Arc<DefinitionsLibrary>> = LazyLock::new(|| publish(DOCUMENTS).remove(0));

/// What goes wrong in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trouble {
    None,
    /// One leader is lost when the [`Step`] with that index is next to be committed.
    AtStep(usize, Loss),
    /// Leaders are lost at random, tasks stall, and calls are lost, delayed and repeated.
    Storm,
}

/// How a leader is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Loss {
    pub moment: Moment,
    /// The node is only deposed, so it continues its requests. Otherwise it is killed.
    pub survives: bool,
}

/// Which leader is lost, and what becomes of the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    /// The leader that proposed it. The batch is not committed.
    BeforeCommit,
    /// The leader that proposed it. The batch is committed, but its answer is lost.
    AfterCommit,
    /// The leader of the other shard, which may be waiting for the answer.
    OtherShard,
}

impl Loss {
    pub fn all() -> Vec<Self> {
        let moments = [Moment::BeforeCommit, Moment::AfterCommit, Moment::OtherShard];
        moments.into_iter().flat_map(|moment| [false, true].map(|survives| Self { moment, survives })).collect()
    }
}

pub(super) struct World {
    /// Milliseconds since the start.
    pub now: i64,
    pub shards: [Shard; 2],
    pub tasks: Vec<Task>,
    /// What the task that is being polled waits for next.
    pub wait: Option<Wait>,
    pub seeded: Seeded,
    pub fault: Option<Fault>,
    pub judge: Judge,
    pub steps: Vec<Step>,
    pub log: Vec<(i64, Batch)>,
    trouble: Trouble,
    start: Timestamp,
    settings: DecisionSettings,
}

impl World {
    pub fn new(plan: &Plan) -> Self {
        let merge = MergeSettings { mode: MergeMode::On, ..MergeSettings::default() };
        Self {
            now: 0,
            shards: Default::default(),
            tasks: Vec::new(),
            wait: None,
            seeded: Seeded::new(plan.seed),
            fault: plan.fault.map(|(fault, _)| fault),
            judge: Judge::default(),
            steps: Vec::new(),
            log: Vec::new(),
            trouble: plan.trouble,
            start: START.parse().unwrap(),
            settings: DecisionSettings { merge, ..DecisionSettings::default() },
        }
    }

    /// Customer time.
    pub fn at(&self) -> Timestamp {
        self.start + SignedDuration::from_millis(self.now)
    }

    pub fn shard(&mut self, id: &CustomerId) -> &mut Shard {
        &mut self.shards[shard_of(id)]
    }

    pub fn decide(&mut self, id: &CustomerId, command: CustomerCommand) -> (CommandResponse, Batch) {
        let at = self.at();
        let shard = &mut self.shards[shard_of(id)];
        let library = &**LIBRARY;
        let settings = &self.settings;
        let epoch = shard.epoch();
        shard.decide(id, command, &DecisionEnvironment { library, cluster: ClusterId(1), settings, epoch, at })
    }

    /// True once in so many times while a storm lasts.
    pub fn goes_wrong(&mut self, once_in: usize) -> bool {
        self.trouble == Trouble::Storm && self.now < STORM && self.seeded.once_in(once_in)
    }

    /// A random number of milliseconds below `max`.
    pub fn millis(&mut self, max: usize) -> i64 {
        i64::try_from(self.seeded.below(max)).unwrap()
    }

    /// The delay of each copy of a call that arrives.
    pub fn arrivals(&mut self) -> Vec<i64> {
        let is_prompt = !self.goes_wrong(8);
        let is_late = self.goes_wrong(4);
        is_prompt.then_some(0).into_iter().chain(is_late.then(|| self.millis(LATE))).collect()
    }

    /// Commits the next batch of a shard, unless its leader is lost first.
    pub fn commit(&mut self, place: usize) {
        let batch = self.shards[place].leader.proposed.pop_front().unwrap();
        let loss = self.loss_at(batch.step);
        let moment = loss.map(|loss| loss.moment);
        if moment != Some(Moment::BeforeCommit) {
            let rows = &mut self.shards[place].rows;
            rows.write(&batch.writes);
            self.judge.committed(&batch, rows, self.now);
        }
        batch.is_confirmed.get_or_init(|| matches!(moment, None | Some(Moment::OtherShard)));
        self.log.extend((moment != Some(Moment::BeforeCommit)).then_some((self.now, batch)));
        if let Some(loss) = loss {
            self.lose_leader(if loss.moment == Moment::OtherShard { 1 - place } else { place }, loss);
        }
    }

    fn loss_at(&mut self, step: Option<Step>) -> Option<Loss> {
        let index = self.steps.len();
        self.steps.extend(step);
        if let Trouble::AtStep(at, loss) = self.trouble {
            return (step.is_some() && at == index).then_some(loss);
        }
        self.goes_wrong(if step.is_some() { 6 } else { 40 }).then(|| {
            let all = Loss::all();
            all[self.seeded.below(all.len())]
        })
    }

    fn lose_leader(&mut self, place: usize, loss: Loss) {
        self.judge.trace.push(format!("{} ms: shard {place} loses its leader: {loss:?}", self.now));
        let leader = Some((place, self.shards[place].epoch()));
        self.tasks.retain(|task| loss.survives || task.leader != leader);
        self.shards[place].elect();
        if self.fault == Some(Fault::ForgetsRequests) {
            self.shards[place].ignore_requests();
        }
    }
}
