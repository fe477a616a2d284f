//! Tests `CustomerSends`, the collection of a customer's outbound messages. It keeps pending sends as structs, and
//! ended sends as bytes with a table of shared attributes (`kinds`).

use super::*;
use crate::ids::{DefinitionsVersion, Epoch, Visit};
use crate::reason::{Reason, ReasonCode};
use crate::send::{Category, MessageEngagement, SendAttributes, SendState, SparseBox};
use crate::text_id::{ChannelId, JourneyId, StepId, TemplateId};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// Creates a marketing email. Even ids belong to enrolment (journey run) 0, and odd ids to enrolment 1.
fn send(id: u128, state: SendState) -> OutboundMessage {
    let kind = SendAttributes {
        journey: JourneyId::new("welcome").unwrap(),
        version: DefinitionsVersion(1),
        corrected_in: None,
        step: StepId::new("hello").unwrap(),
        channel: ChannelId::new("email").unwrap(),
        template: TemplateId::new("hello").unwrap(),
        category: Category::Marketing,
        priority: 50,
        topic: None,
        purpose: None,
        role: None,
    };
    OutboundMessage {
        id: SendId(id),
        enrolment: EnrolmentId(id % 2),
        visit: Visit(3),
        kind: Arc::new(kind),
        decided_at: at(10),
        defer_base: at(20),
        state,
        engagement: SparseBox::default(),
        went_to: None,
    }
}

fn accepted(second: i64) -> SendState {
    SendState::Accepted { at: at(second), after_exit: false }
}

/// Returns an example of each state.
fn all_states() -> Vec<SendState> {
    let at = at(-1);
    let reason = Reason::new(ReasonCode::Provider, "550 é");
    vec![
        SendState::Deferred { wake: None, reason: reason.clone() },
        SendState::Released { at, epoch: Epoch(1) },
        SendState::Attempting { since: at, epoch: Epoch(1), attempts: 1, refused: 0, hold: None },
        SendState::Accepted { at, after_exit: false },
        SendState::Accepted { at, after_exit: true },
        SendState::Failed { at, reason: reason.clone() },
        SendState::Unknown { at, given_up: false },
        SendState::Unknown { at, given_up: true },
        SendState::Dead { at, maybe_delivered: true },
        SendState::Dropped { at, reason: reason.clone() },
        SendState::Cancelled { at, reason: reason.clone() },
        SendState::Expired { at },
        SendState::GuardFalse { at },
        SendState::RenderError { at, reason },
    ]
}

#[test]
fn sends_round_trip_in_every_state() {
    let engagement =
        MessageEngagement { delivered: Some(at(40)), clicked: Some(at(-5)), ..MessageEngagement::default() };
    let mut all: Vec<OutboundMessage> = (1..).zip(all_states()).map(|(id, state)| send(id, state)).collect();
    all[3].engagement = engagement.into();
    let sends: CustomerSends = all.iter().rev().cloned().collect();
    assert_eq!(sends.len(), all.len());
    for send in &all {
        assert_eq!(sends.get(send.id).as_ref(), Some(send));
        assert_eq!(sends.pending().any(|pending| pending.id == send.id), !send.is_final());
    }
    assert_eq!(sends.get(SendId(99)), None);
    let of_enrolment = all.iter().filter(|send| send.enrolment == EnrolmentId(1));
    assert_eq!(sends.for_enrolment(EnrolmentId(1)).count(), of_enrolment.count());

    let (kinds, bytes) = sends.ended().parts();
    assert_eq!(kinds.len(), 1, "all sends share their attributes");
    assert_eq!(&EndedSends::from_parts(kinds.to_vec(), bytes).unwrap(), sends.ended());
    assert!(EndedSends::from_parts(Vec::new(), bytes).is_err(), "the attribute table is missing");
    assert!(EndedSends::from_parts(kinds.to_vec(), &[bytes, bytes].concat()).is_err(), "duplicate ids are rejected");
}

#[test]
fn state_changes_do_not_duplicate_a_send() {
    let mut sends: CustomerSends = [1, 3, 2].map(|id| send(id, accepted(0))).into_iter().collect();
    for state in [SendState::Expired { at: at(1) }, SendState::Released { at: at(2), epoch: Epoch(1) }, accepted(3)] {
        let changed = send(2, state);
        sends.insert(changed.clone());
        assert_eq!((sends.len(), sends.get(SendId(2))), (3, Some(changed)));
    }
    assert_eq!(sends.ended().iter().map(|send| send.id.0).collect::<Vec<_>>(), [1, 2, 3]);
    sends.retain_ended(|send| send.id != SendId(1));
    assert_eq!(sends, [3, 2].map(|id| send(id, accepted(if id == 2 { 3 } else { 0 }))).into_iter().collect());
    sends.retain_ended(|_| false);
    assert_eq!((sends.is_empty(), sends.ended().parts().0.len()), (true, 0));
}

#[test]
fn an_open_by_a_machine_survives_a_merge_and_ends_with_its_send() {
    let with_machine_open = |id| {
        let mut sends: CustomerSends = [send(id, accepted(0))].into_iter().collect();
        sends.set_opened_by(SendId(id), OpenedBy::Machine);
        sends
    };
    let mut sends = with_machine_open(1);
    sends.absorb(&with_machine_open(2));
    assert_eq!(*sends.machine_opens(), [SendId(1), SendId(2)].into());
    sends.retain_ended(|send| send.id == SendId(2));
    assert_eq!(sends, with_machine_open(2));
}

#[test]
fn sends_that_count_against_caps_are_listed_newest_first() {
    let dead = SendState::Dead { at: at(7), maybe_delivered: true };
    let states = [accepted(5), accepted(9), SendState::Expired { at: at(8) }, dead, accepted(6)];
    let sends: CustomerSends = (1..).zip(states).map(|(id, state)| send(id, state)).collect();
    let counted = |after| -> Vec<_> { sends.counted_after(at(after)).iter().map(|(at, _)| at.as_second()).collect() };
    assert_eq!(counted(0), [9, 7, 6, 5]);
    assert_eq!(counted(6), [9, 7]);
}
