//! A journey for people to look at: what each step does, in a few words, and where it leads.

use baton_model::text_id::{ChannelId, StepId};

use crate::journey::{Journey, Trigger};
use crate::schedule::Calendar;
use crate::step::delay::Deadline;
use crate::step::message::ChannelStrategy;
use crate::step::wait_for::WaitFor;
use crate::step::{Step, StepKind, Target};

/// A way on from a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edge {
    /// When it is taken; empty for the usual one.
    pub when: String,
    /// Where it leads; `None` is the end.
    pub to: Option<StepId>,
}

impl Journey {
    /// What lets customers in.
    pub fn entry_in_words(&self) -> String {
        match (&self.entry.on, self.entry.schedule.as_ref().map(|schedule| &schedule.calendar)) {
            (Trigger::Event(name), _) => name.to_string(),
            (Trigger::Started(_), _) => "Started through the API".to_owned(),
            (Trigger::Scheduled, Some(Calendar::Own(_))) => "A customer-specific date".to_owned(),
            (Trigger::Scheduled, Some(Calendar::Once(_))) => "A broadcast".to_owned(),
            (Trigger::Scheduled, _) => "A schedule".to_owned(),
            (Trigger::Segment { segment, entered }, _) => {
                format!("{} {segment}", if *entered { "Enters" } else { "Leaves" })
            }
        }
    }
}

impl Step {
    /// What it does.
    pub fn in_words(&self) -> String {
        match &self.kind {
            StepKind::Message(message) => {
                let channels: Vec<_> = message.channels.iter().map(ChannelId::as_str).collect();
                channels.join(if message.strategy == ChannelStrategy::All { " and " } else { " or " })
            }
            StepKind::Delay(delay) => match &delay.deadline {
                Deadline::For(span) => format!("wait {}", span.in_words()),
                Deadline::SinceEntry(span) => format!("wait until {} after entry", span.in_words()),
                Deadline::At(_) => "wait for a date".to_owned(),
                Deadline::LocalTime { time, .. } => format!("wait until {}", time.strftime("%H:%M")),
                Deadline::Random { min, max } => format!("wait {} to {}", min.in_words(), max.in_words()),
            },
            StepKind::TimeWindow(window) => {
                format!("from {} to {}", window.from.strftime("%H:%M"), window.to.strftime("%H:%M"))
            }
            StepKind::WaitFor(WaitFor { timeout: Some(timeout), .. }) => format!("wait up to {}", timeout.in_words()),
            StepKind::WaitFor(_) => "wait".to_owned(),
            StepKind::Branch(_) => "branch".to_owned(),
            StepKind::Split(split) if split.winner.is_some() => {
                let winner = split.winner.and_then(|winner| split.variants.get(winner));
                winner.map_or_else(String::new, |it| format!("{} rolled out to {:.0} %", it.id, it.weight * 100.0))
            }
            StepKind::Split(split) => {
                let shares: Vec<_> =
                    split.variants.iter().map(|variant| format!("{:.0}", variant.weight * 100.0)).collect();
                format!("split {}", shares.join(" : "))
            }
            StepKind::UpdateProfile(_) => "update the profile".to_owned(),
            StepKind::Consent(_) => "update consent".to_owned(),
            StepKind::Subscription(_) => "update a subscription".to_owned(),
            StepKind::List(change) => if change.add { "add to a list" } else { "remove from a list" }.to_owned(),
            StepKind::Emit(_) => "emit an event".to_owned(),
            StepKind::Digest(_) => "collect a digest".to_owned(),
            StepKind::Throttle(throttle) => format!("at most {} in {}", throttle.limit, throttle.window.in_words()),
            StepKind::Approval(approval) => format!("ask {}", approval.who),
            StepKind::Recommend(recommend) => format!("recommendation from {}", recommend.model),
            StepKind::Call(_) => "call a service".to_owned(),
            StepKind::Goto(_) => "go to another step".to_owned(),
            StepKind::Exit(exit) => format!("{}: {}", if exit.goal { "goal" } else { "end" }, exit.reason),
        }
    }
}

impl Journey {
    /// The edges that leave one of its steps, in the order in which they are tested.
    pub fn edges(&self, step: &Step) -> Vec<Edge> {
        let to =
            |target| if let Target::Step(index) = target { self.step(index).map(|step| step.id.clone()) } else { None };
        step.edges().into_iter().map(|(when, target)| Edge { when, to: to(target) }).collect()
    }
}
