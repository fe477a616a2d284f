//! Row 1: nobody holds the message: no kill switch, no pause of the customer, the journey or the channel, no merge, and no used-up budget.

use baton_model::decision::CheckRecord;
use baton_model::profile::SendingPause;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage};
use jiff::Timestamp;

use super::{Refusal, Subject, budget, passed, rebuilding, refused};
use crate::message::OnRefusal;
use crate::world::World;

const NAME: &str = "holds";

/// Refuses while somebody holds the message; the row can pass when the last hold ends.
pub(super) fn check(subject: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Option<Refusal> {
    let Subject { send, world, .. } = subject;
    let holds = [
        ("cluster", ReasonCode::KillSwitch, world.holds.cluster),
        ("customer", ReasonCode::Paused, world.profile.pause.as_ref().filter(|_| !send.kind.is_reply())),
        (
            "customer",
            ReasonCode::Paused,
            world.holds.conversation.filter(|_| send.kind.category != Category::Transactional),
        ),
        ("journey", ReasonCode::Paused, world.holds.journeys.get(&send.kind.journey)),
        ("channel", ReasonCode::Paused, world.holds.channels.get(&send.kind.channel)),
    ];
    let mut refusal = None;
    for (what, code, hold) in holds {
        let Some(hold) = hold.filter(|hold| holds_at(hold, subject)) else {
            continue;
        };
        // A pause would stop the clock of a reply, which must not outlast its window.
        let code = if send.kind.is_reply() { ReasonCode::KillSwitch } else { code };
        let detail = format!("{what} paused by {}: {}", hold.by, hold.reason);
        checks.push(refused(NAME, &detail));
        Refusal::join(
            &mut refusal,
            Refusal { reason: Reason::new(code, detail), action: OnRefusal::Defer, wake: hold.until },
        );
    }
    if refusal.is_none() {
        refusal = budget::refusal(send, world)
            .or_else(|| rebuilding::refusal(subject))
            .or_else(|| merging(send, world).filter(|_| !send.state.may_be_in_flight()));
        checks.push(
            refusal.as_ref().map_or_else(|| passed(NAME, ""), |it| refused(it.reason.code.as_str(), &it.reason.detail)),
        );
    }
    refusal
}

/// Until a merge is complete, neither id knows all of the person's opt-outs and earlier messages. A send that may be in flight is held
/// only when it asks for its next permit, which shows that the attempt has ended.
pub(crate) fn merging(send: &OutboundMessage, world: &World<'_>) -> Option<Refusal> {
    let until = world.holds.merging_until.filter(|until| world.at < *until)?;
    let waits = send.kind.category != Category::Transactional;
    waits.then(|| Refusal {
        reason: Reason::new(ReasonCode::Merging, ""),
        action: OnRefusal::Defer,
        wake: (until < Timestamp::MAX).then_some(until),
    })
}

fn holds_at(hold: &SendingPause, subject: &Subject<'_>) -> bool {
    hold.applies_to(subject.send.kind.category) && hold.until.is_none_or(|until| subject.world.at < until)
}
