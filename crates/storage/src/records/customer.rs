//! The rows that one decision writes, all in one batch: the [state] if it has changed, and inputs, records, timers, sends and memberships.
//!
//! Most events change nothing but the counters of the head, which follow from the newest input. That input is then the only row.

use baton_customer::{CommandResponse, Customer, Decision, SectionSet, StateRows, TimerChange};
use baton_governance::OutboxChange;
use baton_model::format::DataFormat;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::key::{self};
use super::layout::row;
use super::{
    attention_write, decision, enrolments, erasures, failures, head, history, identity, ledger, legacy, marks, merges,
    outbox, profile, rules, seen, segments, state, timers,
};

/// The rows that a decision writes, for nodes that read that format. `customer` is the customer after it.
///
/// The customer's next rows build on these, so the caller must apply them or drop the customer. A decision that is to be repeated has none.
pub fn decision_writes(customer: &mut Customer, decision: &Decision, format: DataFormat) -> Vec<RowWrite> {
    let mut writes = Vec::new();
    if matches!(decision.response, CommandResponse::EventsNeeded | CommandResponse::Unfinished) {
        return writes;
    }
    write_state(customer, decision, format, &mut writes);
    let id = customer.id();
    writes.extend(decision.history_removed.clone().map(|number| delete(key::input(id, number))));
    writes.extend(decision.records_removed.clone().map(|number| delete(key::decision(id, number))));
    writes.extend(decision.dedup_entries_removed.iter().map(|number| delete(key::seen(id, number.0))));
    writes
        .extend(decision.dedup_entries.iter().map(|kept| put(key::seen(id, kept.number.0), row(seen::VERSION, kept))));
    if format >= DataFormat::RENDER_INPUTS {
        writes.extend(decision.sends_expired.iter().map(|send| super::render_inputs_write(id, *send, None)));
    }
    for input in &decision.history {
        writes.push(put(key::input(id, input.number.0), row(history::VERSION, input)));
    }
    if let CommandResponse::Erased(tombstone) = &decision.response {
        if !decision.history_removed.is_empty() {
            // Without these and the first input there is no customer, so readers ignore the rest until the shard has removed it.
            writes.extend(legacy::section_removal(id).chain([key::base(id), key::delta(id)].map(delete)));
            writes.push(attention_write(id, false));
        }
        writes.extend(tombstone.is_needed().then(|| erasures::tombstone_write(tombstone)));
    } else {
        writes.extend(decision::writes(id, &decision.records, format));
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
            OutboxChange::Release(send) => put(key::outbox(*send), outbox::write(customer, decision, *send, format)),
            OutboxChange::Withdraw(send) => delete(key::outbox(*send)),
        });
    }
    writes
}

fn write_state(customer: &mut Customer, decision: &Decision, format: DataFormat, writes: &mut Vec<RowWrite>) {
    let is_head_implied = newest_input_tells_head(customer, decision);
    let is_unchanged = match customer.state_rows {
        // An earlier leader may have known a newer format than this one does.
        StateRows::Base { .. } => {
            decision.sections.is_empty() || (decision.sections == SectionSet::HEAD && is_head_implied)
        }
        _ if format < DataFormat::BASE_ROWS => {
            return legacy::write(customer, decision, is_head_implied, format, writes);
        }
        StateRows::None => decision.sections.is_empty(),
        StateRows::Legacy => false,
    };
    if !is_unchanged {
        state::write(customer, decision, format.max(DataFormat::BASE_ROWS), writes);
    }
}

/// Whether whoever reads the head as it was before the decision, and then the newest input, knows the head.
fn newest_input_tells_head(customer: &Customer, decision: &Decision) -> bool {
    let adds_inputs_only =
        decision.history_removed.is_empty() && decision.records_removed.is_empty() && decision.records.is_empty();
    let head = *customer.sections().head;
    adds_inputs_only
        && decision
            .history
            .last()
            .is_some_and(|newest| head::after(head, newest.number, newest.at, newest.version) == head)
}

/// Gives `take` the rows of some sections, for nodes that read that format.
pub(super) fn each_section(
    customer: &Customer,
    which: SectionSet,
    format: DataFormat,
    mut take: impl FnMut(u8, Bytes),
) {
    let sections = customer.sections();
    let mut put_section = |section, number, value: &dyn Fn() -> Bytes| {
        if which.contains(section) {
            take(number, value());
        }
    };
    put_section(SectionSet::HEAD, head::SECTION, &|| row(head::VERSION, sections.head));
    put_section(SectionSet::PROFILE, profile::SECTION, &|| profile::write(sections.profile, format));
    put_section(SectionSet::SEGMENTS, segments::SECTION, &|| segments::write(sections.segments, format));
    put_section(SectionSet::ENROLMENTS, enrolments::SECTION, &|| enrolments::write(sections.enrolments, format));
    put_section(SectionSet::LEDGER, ledger::SECTION, &|| ledger::write(sections.ledger, format));
    put_section(SectionSet::MARKS, marks::SECTION, &|| row(marks::VERSION, sections.marks));
    put_section(SectionSet::TIMERS, timers::SECTION, &|| row(timers::VERSION, sections.timers));
    put_section(SectionSet::FAILURES, failures::SECTION, &|| row(failures::VERSION, sections.failures));
    put_section(SectionSet::IDENTITY, identity::SECTION, &|| row(identity::VERSION, sections.identity));
    put_section(SectionSet::RULES, rules::SECTION, &|| rules::write(&customer.rule_state()));
    put_section(SectionSet::RULES_POSITION, rules::POSITION_SECTION, &|| rules::write_position(&customer.rule_state()));
}

pub(super) fn put(key: Bytes, value: Bytes) -> RowWrite {
    RowWrite { key, value: Some(value) }
}

pub(super) fn delete(key: Bytes) -> RowWrite {
    RowWrite { key, value: None }
}
