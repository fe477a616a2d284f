//! Turns one decision of a customer into a batch of row writes: the [state] if it has changed, inputs (the history),
//! decision records, timers, outgoing messages and segment memberships.
//!
//! The state consists of sections. Most events change only the counters in the *head* section, which can be derived
//! from the newest input. That input is then the only row written.

use baton_customer::{CommandResponse, Customer, Decision, SectionSet, StateRows, TimerChange};
use baton_governance::OutboxChange;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::key::{self};
use super::layout::encode_row;
use super::{
    attention_write, decision, dedup_ids, enrolments, erasures, failures, head, history, identity, ledger, legacy,
    marks, merges, outbox, profile, rules, segments, state, timers,
};

/// Returns the writes for `decision`. `customer` is the state after the decision.
///
/// The customer's later writes build on these, so the caller must either apply them or drop the customer from memory. A
/// decision that must be repeated has no writes.
pub fn decision_writes(customer: &mut Customer, decision: &Decision) -> Vec<RowWrite> {
    let mut writes = Vec::new();
    if matches!(decision.response, CommandResponse::EventsNeeded | CommandResponse::Unfinished) {
        return writes;
    }
    write_state(customer, decision, &mut writes);
    let id = customer.id();
    writes.extend(decision.history_removed.clone().map(|number| delete(key::input(id, number))));
    writes.extend(decision.records_removed.clone().map(|number| delete(key::decision(id, number))));
    writes.extend(decision.dedup_entries_removed.iter().map(|number| delete(key::dedup_id(id, number.0))));
    writes.extend(
        decision
            .dedup_entries
            .iter()
            .map(|retained| put(key::dedup_id(id, retained.number.0), encode_row(dedup_ids::VERSION, retained))),
    );

    writes.extend(decision.sends_expired.iter().map(|send| super::render_inputs_write(id, *send, None)));
    for input in &decision.history {
        writes.push(put(key::input(id, input.number.0), encode_row(history::VERSION, input)));
    }
    if let CommandResponse::Erased(tombstone) = &decision.response {
        if !decision.history_removed.is_empty() {
            // Without the state and the first input, the customer does not exist for readers. They ignore the other
            // rows until the shard has removed them.
            writes.extend(legacy::section_removal(id).chain([key::base(id), key::delta(id)].map(delete)));
            writes.push(attention_write(id, false));
        }
        writes.extend(tombstone.is_needed().then(|| erasures::tombstone_write(tombstone)));
    } else {
        writes.extend(decision::write(id, &decision.records));
    }
    writes.extend(decision.requests.iter().map(merges::request_write));
    for membership in &decision.memberships {
        let key = key::member(&membership.segment, id);
        writes.push(if membership.entered { put(key, Bytes::from_static(&[1])) } else { delete(key) });
    }
    for change in &decision.approvals {
        let key = key::approval(id, change.enrolment);
        writes.push(if change.is_waiting { put(key, Bytes::from_static(&[1])) } else { delete(key) });
    }
    writes.extend(decision.queue.iter().flat_map(|change| super::conversations::writes(id, change)));
    for change in &decision.timers {
        writes.push(match change {
            TimerChange::Arm { due, timer } => {
                put(key::timer(*due, id, *timer), Bytes::from_static(&[timers::VERSION]))
            }
            TimerChange::Disarm { due, timer } => delete(key::timer(*due, id, *timer)),
        });
    }
    for change in &decision.outbox {
        writes.push(match change {
            OutboxChange::Release(send) => put(key::outbox(*send), outbox::write(customer, decision, *send)),
            OutboxChange::Withdraw(send) => delete(key::outbox(*send)),
        });
    }
    writes
}

fn write_state(customer: &mut Customer, decision: &Decision, writes: &mut Vec<RowWrite>) {
    let is_unchanged = match customer.state_rows {
        StateRows::Base { .. } => {
            decision.sections.is_empty()
                || (decision.sections == SectionSet::HEAD && newest_input_implies_head(customer, decision))
        }
        StateRows::None => decision.sections.is_empty(),
        StateRows::Legacy => false,
    };
    if !is_unchanged {
        state::write(customer, decision, writes);
    }
}

/// Returns whether a reader can derive the new head from the previous head and the newest input.
fn newest_input_implies_head(customer: &Customer, decision: &Decision) -> bool {
    let adds_inputs_only =
        decision.history_removed.is_empty() && decision.records_removed.is_empty() && decision.records.is_empty();
    let head = *customer.sections().head;
    adds_inputs_only
        && decision
            .history
            .last()
            .is_some_and(|newest| head::after_input(head, newest.number, newest.at, newest.version) == head)
}

/// Encodes the `selected` sections, and passes the number and bytes of each to `emit`.
pub(super) fn encode_sections(customer: &Customer, selected: SectionSet, mut emit: impl FnMut(u8, Bytes)) {
    let sections = customer.sections();
    let mut put_section = |section, number, value: &dyn Fn() -> Bytes| {
        if selected.contains(section) {
            emit(number, value());
        }
    };
    put_section(SectionSet::HEAD, head::SECTION, &|| encode_row(head::VERSION, sections.head));
    put_section(SectionSet::PROFILE, profile::SECTION, &|| profile::write(sections.profile));
    put_section(SectionSet::SEGMENTS, segments::SECTION, &|| segments::write(sections.segments));
    put_section(SectionSet::ENROLMENTS, enrolments::SECTION, &|| enrolments::write(sections.enrolments));
    put_section(SectionSet::LEDGER, ledger::SECTION, &|| ledger::write(sections.ledger));
    put_section(SectionSet::MARKS, marks::SECTION, &|| encode_row(marks::VERSION, sections.marks));
    put_section(SectionSet::TIMERS, timers::SECTION, &|| encode_row(timers::VERSION, sections.timers));
    put_section(SectionSet::FAILURES, failures::SECTION, &|| encode_row(failures::VERSION, sections.failures));
    put_section(SectionSet::IDENTITY, identity::SECTION, &|| encode_row(identity::VERSION, sections.identity));
    put_section(SectionSet::RULES, rules::SECTION, &|| rules::write(&customer.rule_state()));
    put_section(SectionSet::RULES_POSITION, rules::POSITION_SECTION, &|| rules::write_position(&customer.rule_state()));
}

pub(super) fn put(key: Bytes, value: Bytes) -> RowWrite {
    RowWrite { key, value: Some(value) }
}

pub(super) fn delete(key: Bytes) -> RowWrite {
    RowWrite { key, value: None }
}
