//! The state machine that determines when a replica may make decisions for its shard.
//!
//! A replica is `Following` until it gains Raft leadership. It is then `Activating`: it proposes an `Activate` entry,
//! which starts a new *epoch*. It is `Leading` once that entry is applied and its documents are up to date. A failed
//! batch returns it to `Activating`, and a loss of leadership to `Following`.
//!
//! Invariant: a replica decides nothing before its `Activate` entry is applied *locally*. By then everything that an
//! earlier leader could have acknowledged is applied, and nothing of an earlier epoch can be applied any more.

use baton_model::ids::{DefinitionsVersion, Epoch};

use crate::entry::ApplyOutcome;
use crate::gate::EpochGate;
use crate::outcome::ProposalOutcome;

/// Whether a replica is following, activating or leading. `C` is the caller's context for one epoch.
#[derive(Debug)]
pub struct LeadershipState<C> {
    phase: Phase<C>,
    generation: PhaseGeneration,
}

#[derive(Debug)]
enum Phase<C> {
    /// Another replica leads, or the leader is unknown.
    Following,
    /// This replica leads, and is opening an epoch.
    Activating,
    /// This replica leads and decides.
    Leading(C),
}

/// A counter that increases with each phase change, so that the results of work from an earlier phase can be ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PhaseGeneration(u64);

/// The caller's next step after the outcome of an `Activate` entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActivationStep {
    /// Ignore the outcome, because the phase has changed since the proposal.
    Nothing,
    /// The entry started this epoch. Open it once [`LeadershipState::may_open`] allows.
    Open(Epoch),
    /// The activation failed. Wait briefly, and retry if [`LeadershipState::is_still_activating`].
    Wait,
}

impl<C> Default for LeadershipState<C> {
    fn default() -> Self {
        Self { phase: Phase::Following, generation: PhaseGeneration(0) }
    }
}

impl<C> LeadershipState<C> {
    /// Returns the context of the current epoch, if one is open.
    pub fn leading(&self) -> Option<&C> {
        match &self.phase {
            Phase::Leading(context) => Some(context),
            Phase::Following | Phase::Activating => None,
        }
    }

    /// Returns whether the replica leads but has no open epoch yet.
    pub fn is_activating(&self) -> bool {
        matches!(self.phase, Phase::Activating)
    }

    /// Returns the generation of the current phase.
    pub fn generation(&self) -> PhaseGeneration {
        self.generation
    }

    /// Returns whether the phase has not changed since `generation`.
    pub fn is_current(&self, generation: PhaseGeneration) -> bool {
        self.generation == generation
    }

    /// Begins an activation. The caller proposes an `Activate` entry, and passes the result to
    /// [`Self::on_activate_outcome`]. Call [`Self::stop`] first if an epoch is open.
    #[must_use = "the entry is proposed by the caller"]
    pub fn activate(&mut self) -> PhaseGeneration {
        self.enter(Phase::Activating);
        self.generation
    }

    /// Makes the replica a follower. Call [`Self::stop`] first if an epoch is open.
    pub fn follow(&mut self) {
        self.enter(Phase::Following);
    }

    /// Ends the open epoch, if any, and returns its context. The caller waits briefly, and activates again if
    /// [`Self::is_still_activating`].
    pub fn stop(&mut self) -> Option<C> {
        if !matches!(self.phase, Phase::Leading(_)) {
            return None;
        }
        match self.enter(Phase::Activating) {
            Phase::Leading(context) => Some(context),
            Phase::Following | Phase::Activating => None,
        }
    }

    /// Returns whether the replica is still in the activating phase of `generation`.
    pub fn is_still_activating(&self, generation: PhaseGeneration) -> bool {
        self.is_current(generation) && matches!(self.phase, Phase::Activating)
    }

    /// Returns the next step after the `Activate` entry that was proposed in `generation`.
    pub fn on_activate_outcome(&self, generation: PhaseGeneration, outcome: &ProposalOutcome) -> ActivationStep {
        match outcome {
            _ if !self.is_still_activating(generation) => ActivationStep::Nothing,
            ProposalOutcome::Applied(ApplyOutcome::Activated(epoch)) => ActivationStep::Open(*epoch),
            _ => ActivationStep::Wait,
        }
    }

    /// Returns whether the epoch activated in `generation` may be opened. The node's `newest` documents must be at
    /// least as new as those of the shard's last batch.
    pub fn may_open(&self, generation: PhaseGeneration, gate: &EpochGate, newest: DefinitionsVersion) -> bool {
        self.is_still_activating(generation) && newest >= gate.definitions_version
    }

    /// Opens the epoch, so that the replica may decide.
    pub fn open(&mut self, context: C) {
        assert!(matches!(self.phase, Phase::Activating), "an epoch is opened by an activation");
        self.enter(Phase::Leading(context));
    }

    fn enter(&mut self, phase: Phase<C>) -> Phase<C> {
        self.generation = PhaseGeneration(self.generation.0 + 1);
        std::mem::replace(&mut self.phase, phase)
    }
}

#[cfg(test)]
mod tests;
