//! The state of the merge simulation: two shards, a clock, and the injected failures of leaders and calls.

use std::sync::{Arc, LazyLock};

use baton_customer::{CommandResponse, CustomerCommand, DecisionEnvironment, DecisionSettings};
use baton_journey::library::DefinitionsLibrary;
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::ClusterId;
use baton_model::text_id::CustomerId;
use jiff::{SignedDuration, Timestamp};

use super::RunPlan;
use super::clients::DOCUMENTS;
use super::fault::MergeBug;
use super::node::{SimTask, WakeCondition};
use super::oracle::MergeOracle;
use super::shard::{MergeShard, ProtocolStep, SimBatch, shard_of};
use crate::seeded::SimRng;
use crate::simulation::documents::{START, publish};

/// How long random failures are injected.
const STORM_MS: i64 = 8_000;
const CALL_DELAY_MS_MAX: usize = 3_000;

static LIBRARY: LazyLock<Arc<DefinitionsLibrary>> = LazyLock::new(|| publish(DOCUMENTS).remove(0));

/// What goes wrong in a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MergeDisruption {
    None,
    /// One leader is lost when the [`ProtocolStep`] with that index is next to be committed.
    AtStep(usize, LeaderLoss),
    /// Leaders are lost at random, tasks stall, and calls are lost, delayed and repeated.
    Storm,
}

/// How a leader is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LeaderLoss {
    pub moment: LossTiming,
    /// The node is only deposed, so it continues its requests. Otherwise it is killed.
    pub survives: bool,
}

/// Which leader is lost, and what becomes of the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LossTiming {
    /// The leader that proposed the batch is lost, and the batch is not committed.
    BeforeCommit,
    /// The leader that proposed the batch is lost. The batch is committed, but no response is sent.
    AfterCommit,
    /// The leader of the other shard is lost, possibly while it waits for the response.
    OtherShard,
}

impl LeaderLoss {
    pub fn all() -> Vec<Self> {
        let moments = [LossTiming::BeforeCommit, LossTiming::AfterCommit, LossTiming::OtherShard];
        moments.into_iter().flat_map(|moment| [false, true].map(|survives| Self { moment, survives })).collect()
    }
}

pub(super) struct MergeCluster {
    /// Milliseconds since the start.
    pub now: i64,
    pub shards: [MergeShard; 2],
    pub tasks: Vec<SimTask>,
    /// What the task that is being polled waits for next.
    pub wait: Option<WakeCondition>,
    pub rng: SimRng,
    pub fault: Option<MergeBug>,
    pub oracle: MergeOracle,
    pub steps: Vec<ProtocolStep>,
    pub log: Vec<(i64, SimBatch)>,
    disruption: MergeDisruption,
    start: Timestamp,
    settings: DecisionSettings,
}

impl MergeCluster {
    pub fn new(plan: &RunPlan) -> Self {
        let merge = MergeSettings { mode: MergeMode::On, ..MergeSettings::default() };
        Self {
            now: 0,
            shards: Default::default(),
            tasks: Vec::new(),
            wait: None,
            rng: SimRng::new(plan.seed),
            fault: plan.fault.map(|(fault, _)| fault),
            oracle: MergeOracle::default(),
            steps: Vec::new(),
            log: Vec::new(),
            disruption: plan.disruption,
            start: START.parse().unwrap(),
            settings: DecisionSettings { merge, ..DecisionSettings::default() },
        }
    }

    pub fn customer_time(&self) -> Timestamp {
        self.start + SignedDuration::from_millis(self.now)
    }

    pub fn shard(&mut self, id: &CustomerId) -> &mut MergeShard {
        &mut self.shards[shard_of(id)]
    }

    pub fn decide(&mut self, id: &CustomerId, command: CustomerCommand) -> (CommandResponse, SimBatch) {
        let at = self.customer_time();
        let shard = &mut self.shards[shard_of(id)];
        let library = &**LIBRARY;
        let settings = &self.settings;
        let epoch = shard.epoch();
        shard.decide(id, command, &DecisionEnvironment { library, cluster: ClusterId(1), settings, epoch, at })
    }

    /// Returns `true` with a probability of one in `once_in` during a storm, and otherwise `false`.
    pub fn should_fail(&mut self, once_in: usize) -> bool {
        self.disruption == MergeDisruption::Storm && self.now < STORM_MS && self.rng.once_in(once_in)
    }

    /// A random number of milliseconds below `max`.
    pub fn random_ms(&mut self, max: usize) -> i64 {
        i64::try_from(self.rng.below(max)).unwrap()
    }

    /// The delay of each copy of a call that arrives.
    pub fn delivery_delays(&mut self) -> Vec<i64> {
        let is_prompt = !self.should_fail(8);
        let is_late = self.should_fail(4);
        is_prompt.then_some(0).into_iter().chain(is_late.then(|| self.random_ms(CALL_DELAY_MS_MAX))).collect()
    }

    /// Commits the next batch of a shard, unless its leader is lost first.
    pub fn commit(&mut self, shard_index: usize) {
        let batch = self.shards[shard_index].leader.proposed.pop_front().unwrap();
        let loss = self.loss_at(batch.step);
        let moment = loss.map(|loss| loss.moment);
        if moment != Some(LossTiming::BeforeCommit) {
            let rows = &mut self.shards[shard_index].rows;
            rows.write(&batch.writes);
            self.oracle.committed(&batch, rows, self.now);
        }
        batch.is_confirmed.get_or_init(|| matches!(moment, None | Some(LossTiming::OtherShard)));
        self.log.extend((moment != Some(LossTiming::BeforeCommit)).then_some((self.now, batch)));
        if let Some(loss) = loss {
            self.lose_leader(if loss.moment == LossTiming::OtherShard { 1 - shard_index } else { shard_index }, loss);
        }
    }

    fn loss_at(&mut self, step: Option<ProtocolStep>) -> Option<LeaderLoss> {
        let index = self.steps.len();
        self.steps.extend(step);
        if let MergeDisruption::AtStep(at, loss) = self.disruption {
            return (step.is_some() && at == index).then_some(loss);
        }
        self.should_fail(if step.is_some() { 6 } else { 40 }).then(|| {
            let all = LeaderLoss::all();
            all[self.rng.below(all.len())]
        })
    }

    fn lose_leader(&mut self, shard_index: usize, loss: LeaderLoss) {
        self.oracle.trace.push(format!("{} ms: shard {shard_index} loses its leader: {loss:?}", self.now));
        let leader = Some((shard_index, self.shards[shard_index].epoch()));
        self.tasks.retain(|task| loss.survives || task.leader != leader);
        self.shards[shard_index].elect();
        if self.fault == Some(MergeBug::ForgetsRequests) {
            self.shards[shard_index].ignore_requests();
        }
    }
}
