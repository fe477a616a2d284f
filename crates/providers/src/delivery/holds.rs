//! Holds back the messages of single journeys at one provider, and lets one through now and then as a *probe*.
//!
//! The cluster holds a journey by its statistics, which takes seconds. A newsletter can be used up in that time, so a
//! node also holds a journey as soon as the provider refuses several of its recipients in a row with the same reply.
//! The cluster learns of that at its next review, and its hold then replaces the node's.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::text_id::{CustomerId, JourneyId};
use baton_ports::channel::ProviderOutcome;
use baton_ports::clock::MachineTime;

/// If one reply refuses this many recipients in a row, it is not about them.
const RECIPIENTS_MAX: usize = 10;

/// A streak is forgotten after this time without a refusal, which bounds the number of streaks.
const STREAK_LIFETIME: Duration = Duration::from_hours(24);

/// How long an admitted probe may take to make its request before another message is admitted.
const PROBE_LEASE: Duration = Duration::from_secs(2);

/// Probes are a quarter of the hold's age apart, within these limits. A probe that is not delivered may be lost.
const PROBE_INTERVAL_MIN: Duration = Duration::from_secs(10);
const PROBE_INTERVAL_MAX: Duration = Duration::from_mins(5);

/// Why a journey is held.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldCause {
    /// This provider does not deliver its messages, so the next one takes over.
    Provider,
    /// Its messages harm the sender's reputation, so no other provider may get them.
    Reputation,
}

/// The journeys that one provider holds or may soon hold.
#[derive(Debug, Clone, Default)]
pub struct JourneyHolds {
    /// The holds that the cluster has decided.
    imposed: BTreeMap<JourneyId, HoldCause>,
    streaks: BTreeMap<JourneyId, RefusalStreak>,
    /// Has an entry exactly for each journey that is held, for either reason.
    probes: BTreeMap<JourneyId, ProbeSchedule>,
}

/// The recipients whom one reply has refused since the journey's last accepted message.
#[derive(Debug, Clone)]
struct RefusalStreak {
    reply: String,
    recipients: BTreeSet<CustomerId>,
    last: MachineTime,
}

#[derive(Debug, Clone, Copy)]
struct ProbeSchedule {
    held_since: MachineTime,
    next: MachineTime,
}

impl JourneyHolds {
    /// Replaces the holds that the cluster has decided.
    pub fn impose(&mut self, holds: BTreeMap<JourneyId, HoldCause>, now: MachineTime) {
        let mut changed = std::mem::replace(&mut self.imposed, holds);
        changed.extend(self.imposed.clone());
        changed.extend(
            self.streaks
                .extract_if(.., |journey, streak| {
                    self.imposed.contains_key(journey) || now.since(streak.last) > STREAK_LIFETIME
                })
                .map(|(journey, _)| (journey, HoldCause::Provider)),
        );
        for journey in changed.keys() {
            self.update_schedule(journey, now);
        }
    }

    /// Returns why a journey is held and when its next probe is due, or `None` if it is not held.
    pub fn hold(&self, journey: &JourneyId) -> Option<(HoldCause, MachineTime)> {
        let next = self.probes.get(journey)?.next;
        Some((self.imposed.get(journey).copied().unwrap_or(HoldCause::Provider), next))
    }

    /// Notes that a message of the journey was admitted. If it is a probe, no other follows at once.
    pub fn admit(&mut self, journey: &JourneyId, now: MachineTime) {
        if let Some(schedule) = self.probes.get_mut(journey) {
            schedule.next = MachineTime(now.0 + PROBE_LEASE);
        }
    }

    /// Notes that a message's request begins.
    pub fn begin_request(&mut self, journey: &JourneyId, now: MachineTime) {
        if let Some(schedule) = self.probes.get_mut(journey) {
            let interval = (now.since(schedule.held_since) / 4).clamp(PROBE_INTERVAL_MIN, PROBE_INTERVAL_MAX);
            schedule.next = MachineTime(now.0 + interval);
        }
    }

    /// Records how an attempt to `address` ended. Returns whether it was refused while the journey is held, and not for
    /// its address, so that the message must wait instead of failing.
    pub fn record(
        &mut self,
        journey: &JourneyId,
        (recipient, address): (&CustomerId, &str),
        outcome: &ProviderOutcome,
        now: MachineTime,
    ) -> bool {
        let reply = match outcome {
            ProviderOutcome::Accepted { .. } => {
                if self.streaks.remove(journey).is_some() {
                    self.update_schedule(journey, now);
                }
                return false;
            }
            ProviderOutcome::FailedPermanently { reason } if !is_about_address(reason, address) => reason,
            _ => return false,
        };
        if self.imposed.contains_key(journey) {
            return true;
        }
        let new = || RefusalStreak { reply: reply.clone(), recipients: BTreeSet::new(), last: now };
        let streak = self.streaks.entry(journey.clone()).or_insert_with(new);
        if !wording(&streak.reply).eq(wording(reply)) {
            *streak = new();
        }
        let was_held = streak.is_long();
        if !was_held {
            streak.recipients.insert(recipient.clone());
        }
        streak.last = now;
        self.update_schedule(journey, now);
        was_held
    }

    /// Returns the journeys that only this node holds, because of a reply.
    pub fn refused(&self) -> impl Iterator<Item = &JourneyId> {
        self.streaks.iter().filter(|(_, streak)| streak.is_long()).map(|(journey, _)| journey)
    }

    fn update_schedule(&mut self, journey: &JourneyId, now: MachineTime) {
        if self.imposed.contains_key(journey) || self.streaks.get(journey).is_some_and(RefusalStreak::is_long) {
            let schedule = ProbeSchedule { held_since: now, next: MachineTime(now.0 + PROBE_INTERVAL_MIN) };
            self.probes.entry(journey.clone()).or_insert(schedule);
        } else {
            self.probes.remove(journey);
        }
    }
}

impl RefusalStreak {
    fn is_long(&self) -> bool {
        self.recipients.len() >= RECIPIENTS_MAX
    }
}

fn is_about_address(reply: &str, address: &str) -> bool {
    // A customer's id is the address at a webhook, and a short one occurs inside other words.
    let address = address.to_lowercase();
    let reply = reply.to_lowercase();
    baton_model::redaction::replace_word(&reply, &address, "") != reply || baton_mail::is_dead_address(&reply, "")
}

/// Returns the start of a reply without the ids, hosts and times that differ each time. Such words contain digits, but
/// so do status codes, which are short. Providers put diagnostic details last.
fn wording(reply: &str) -> impl Iterator<Item = &str> {
    const CODE_CHARS_MAX: usize = 6;
    const WORDS_MAX: usize = 12;
    let words = reply.split(|letter: char| letter.is_whitespace() || ",;\"".contains(letter));
    let is_variable = |word: &str| word.len() > CODE_CHARS_MAX && word.bytes().any(|byte| byte.is_ascii_digit());
    words.filter(move |word| !word.is_empty() && !is_variable(word)).take(WORDS_MAX)
}

#[cfg(test)]
mod tests;
