//! A human-readable outline of a journey: a short description of each step, and its outgoing edges.

use baton_model::text_id::{ChannelId, StepId};

use crate::journey::{EntryTrigger, Journey};
use crate::schedule::ScheduleKind;
use crate::step::delay::DelayDeadline;
use crate::step::message::ChannelStrategy;
use crate::step::wait_for::WaitForStep;
use crate::step::{JourneyStep, StepKind, StepTarget};

/// A transition out of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutlineEdge {
    /// The condition under which the edge is taken. Empty for the default edge.
    pub when: String,
    /// The target step, or `None` for the end of the journey.
    pub to: Option<StepId>,
}

impl Journey {
    /// Describes the entry trigger in a few words.
    pub fn describe_entry(&self) -> String {
        match (&self.entry.on, self.entry.schedule.as_ref().map(|schedule| &schedule.kind)) {
            (EntryTrigger::Event(_), _) => {
                self.entry.events.iter().map(ToString::to_string).collect::<Vec<_>>().join(" or ")
            }
            (EntryTrigger::Started(_), _) => "Started through the API".to_owned(),
            (EntryTrigger::Scheduled, Some(ScheduleKind::CustomerDate(_))) => "A customer-specific date".to_owned(),
            (EntryTrigger::Scheduled, Some(ScheduleKind::Once(_))) => "A broadcast".to_owned(),
            (EntryTrigger::Scheduled, _) => "A schedule".to_owned(),
            (EntryTrigger::Segment { segment, entered }, _) => {
                format!("{} {segment}", if *entered { "Enters" } else { "Leaves" })
            }
        }
    }
}

impl JourneyStep {
    /// Describes the step in a few words.
    pub fn describe(&self) -> String {
        match &self.kind {
            StepKind::Message(message) => {
                let channels: Vec<_> = message.channels.iter().map(ChannelId::as_str).collect();
                channels.join(if message.strategy == ChannelStrategy::All { " and " } else { " or " })
            }
            StepKind::Delay(delay) => match &delay.deadline {
                DelayDeadline::For(span) => format!("wait {}", span.in_words()),
                DelayDeadline::SinceEntry(span) => format!("wait until {} after entry", span.in_words()),
                DelayDeadline::At(_) => "wait for a date".to_owned(),
                DelayDeadline::LocalTime { time, .. } => format!("wait until {}", time.strftime("%H:%M")),
                DelayDeadline::Random { min, max } => format!("wait {} to {}", min.in_words(), max.in_words()),
            },
            StepKind::TimeWindow(window) => {
                format!("from {} to {}", window.from.strftime("%H:%M"), window.to.strftime("%H:%M"))
            }
            StepKind::WaitFor(WaitForStep { timeout: Some(timeout), .. }) => {
                format!("wait up to {}", timeout.in_words())
            }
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
            StepKind::Approval(approval) => format!("ask {}", approval.assignee),
            StepKind::Recommend(recommend) => format!("recommendation from {}", recommend.model),
            StepKind::Call(_) => "call a service".to_owned(),
            StepKind::Goto(_) => "go to another step".to_owned(),
            StepKind::Exit(exit) => format!("{}: {}", if exit.goal { "goal" } else { "end" }, exit.reason),
        }
    }
}

impl Journey {
    /// The edges that leave one of its steps, in the order in which they are tested.
    pub fn edges(&self, step: &JourneyStep) -> Vec<OutlineEdge> {
        let to = |target| {
            if let StepTarget::Step(index) = target { self.step(index).map(|step| step.id.clone()) } else { None }
        };
        step.edges().into_iter().map(|(when, target)| OutlineEdge { when, to: to(target) }).collect()
    }
}
