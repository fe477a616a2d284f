//! The attempts that a node has begun at the sends of a shard, each until what it came to is applied.
//!
//! ```text
//!   begin ──▶ in flight ──end──▶ ended ──tell──▶ told ──applied──▶ gone
//!                │                 ▲                │
//!                └─ give_up        └── not_taken ───┘
//! ```
//!
//! A provider that was asked answers when it likes. By then the epoch may be over, the send may have left the outbox and come back, or
//! its customer may have no time to listen: so attempts belong to none of these, and live as long as the process. Invariants: a
//! send has one attempt at a time, no other one begins before the end of that is applied, and an end is told until it is.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use baton_model::ids::SendId;
use baton_model::queue::QueueId;

/// The attempts of one node at the sends of one shard; `E` is how one ended.
#[derive(Debug)]
pub struct Attempts<E> {
    /// Each with the queue for which it counts.
    stages: BTreeMap<SendId, (QueueId, Stage<E>)>,
}

#[derive(Debug)]
enum Stage<E> {
    /// A permit is on its way, or a provider is asked.
    InFlight,
    /// It has ended, and the customer is to be told.
    Ended(E),
    /// The customer was told. Whether that is applied is not known yet.
    Told(E),
}

impl<E> Default for Attempts<E> {
    fn default() -> Self {
        Self { stages: BTreeMap::new() }
    }
}

impl<E: Clone> Attempts<E> {
    /// Begins an attempt that counts for that queue; `false` if there is one already.
    #[must_use = "there may be one already"]
    pub fn begin(&mut self, send: SendId, queue: QueueId) -> bool {
        match self.stages.entry(send) {
            Entry::Vacant(place) => {
                place.insert((queue, Stage::InFlight));
                true
            }
            Entry::Occupied(_) => false,
        }
    }

    /// Nobody was asked, and nothing says that somebody was to be.
    pub fn give_up(&mut self, send: SendId) {
        if let Entry::Occupied(place) = self.stages.entry(send)
            && matches!(place.get().1, Stage::InFlight)
        {
            place.remove();
        }
    }

    /// An attempt has ended so.
    pub fn end(&mut self, send: SendId, how: E) {
        let queue = self.stages.remove(&send).map_or(QueueId::Unnamed, |(queue, _)| queue);
        self.stages.insert(send, (queue, Stage::Ended(how)));
    }

    /// How the attempt ended, if its customer is to be told. Say afterwards whether that was [`applied`](Self::applied) or
    /// [`not_taken`](Self::not_taken).
    pub fn tell(&mut self, send: SendId) -> Option<E> {
        let (_, stage) = self.stages.get_mut(&send)?;
        let Stage::Ended(how) = stage else { return None };
        let how = how.clone();
        *stage = Stage::Told(how.clone());
        Some(how)
    }

    /// The customer's decision about the end of the attempt is applied. Gives that end.
    pub fn applied(&mut self, send: SendId) -> Option<E> {
        match self.stages.entry(send) {
            Entry::Occupied(place) if matches!(place.get().1, Stage::Told(_)) => match place.remove().1 {
                Stage::Told(how) => Some(how),
                Stage::InFlight | Stage::Ended(_) => None,
            },
            _ => None,
        }
    }

    /// Nothing says that the customer has taken the end of the attempt: they are to be told once more, as `change` leaves it.
    pub fn not_taken(&mut self, send: SendId, change: impl FnOnce(&mut E)) {
        if let Some((_, stage)) = self.stages.get_mut(&send)
            && let Stage::Told(how) = stage
        {
            let mut how = how.clone();
            change(&mut how);
            *stage = Stage::Ended(how);
        }
    }

    /// The attempts of whose end the customer is to be told.
    pub fn untold(&self) -> impl Iterator<Item = (SendId, &E)> {
        self.stages.iter().filter_map(|(send, (_, stage))| match stage {
            Stage::Ended(how) => Some((*send, how)),
            Stage::InFlight | Stage::Told(_) => None,
        })
    }

    /// Every attempt, with its end if it has one.
    pub fn all(&self) -> impl Iterator<Item = (SendId, Option<&E>)> {
        self.stages.iter().map(|(send, (_, stage))| match stage {
            Stage::InFlight => (*send, None),
            Stage::Ended(how) | Stage::Told(how) => (*send, Some(how)),
        })
    }

    /// Whether the send has an attempt whose end is not applied.
    pub fn has(&self, send: SendId) -> bool {
        self.stages.contains_key(&send)
    }

    /// How many count for a queue.
    pub fn count(&self, queue: &QueueId) -> usize {
        self.stages.values().filter(|(of, _)| of == queue).count()
    }

    /// How many of those are not among the [`untold`](Self::untold).
    pub fn count_without_untold(&self, queue: &QueueId) -> usize {
        self.stages.values().filter(|(of, stage)| !matches!(stage, Stage::Ended(_)) && of == queue).count()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.stages.is_empty()
    }
}

#[cfg(test)]
mod tests;
