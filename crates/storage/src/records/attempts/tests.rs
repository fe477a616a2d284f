//! Tests that the delivery attempts of a message (send) are extracted from a customer's input history in a real store.
//! The outcome `not_asked` means that no provider was called.

use baton_customer::{HistoryInput, HistoryRow};
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::time::from_millis;
use baton_ports::record_store::{KeyspaceName, RecordStore};
use baton_shard_protocol::entry::RowWrite;

use super::*;
use crate::engine::fjall::FjallStore;
use crate::records::layout::encode_row;
use crate::records::tests::generator::{Choices, Generate};

const SEND: SendId = SendId(1);
const OTHER_SEND: SendId = SendId(2);

#[test]
fn attempts_are_ordered_and_repeats_without_a_provider_call_are_collapsed() {
    let reason = |text: &str| Reason::new(ReasonCode::Provider, text);
    let outcome = |send, outcome| HistoryInput::Outcome { send, outcome };
    let attempted = |send, outcome, response: &str| {
        let reply = ProviderReply { provider: "relay".to_owned(), response: response.to_owned(), extra_parts: 0 };
        HistoryInput::Attempted { send, outcome, provider_reply: reply, only_noted: false }
    };
    let busy = || outcome(SEND, AttemptOutcome::NotAttempted(reason("busy")));
    let failed = || attempted(SEND, AttemptOutcome::Failed(reason("451 later")), "");
    let inputs = [
        attempted(SEND, AttemptOutcome::Accepted, "older than the message"),
        outcome(SEND, AttemptOutcome::Failed(reason("from an older release"))),
        HistoryInput::Permit { send: SEND, epoch: Epoch(1) },
        busy(),
        attempted(OTHER_SEND, AttemptOutcome::Accepted, "250 of another"),
        busy(),
        failed(),
        failed(),
        busy(),
        attempted(SEND, AttemptOutcome::Accepted, "250 OK"),
    ];
    let customer = CustomerId::new("ana").unwrap();
    let directory = tempfile::tempdir().unwrap();
    let rows = FjallStore::open(directory.path(), 1 << 20).unwrap().open(&KeyspaceName::new("a").unwrap()).unwrap();
    let write = |(number, input): (u64, HistoryInput)| {
        let at = from_millis(i64::try_from(number).unwrap());
        let input = HistoryRow { number: InputNumber(number), at, version: DefinitionsVersion(1), format: None, input };
        RowWrite { key: key::input(&customer, number), value: Some(encode_row(history::VERSION, &input)) }
    };
    rows.write(&(0..).zip(inputs).map(write).collect::<Vec<_>>()).unwrap();

    let send =
        |id| OutboundMessage { id, decided_at: from_millis(1), ..OutboundMessage::generate(&mut Choices::new(&[])) };
    let by_send = attempts(rows.as_ref(), &customer, &[send(SEND), send(SendId(3))]).unwrap();
    let lines = by_send[&SEND].iter().map(|AttemptSummary { at, provider, outcome, response, count }| {
        format!("{} {provider} {outcome} {response} {count}", at.as_millisecond())
    });
    let expected = [
        "1  retry from an older release 1",
        "5  not_asked busy 2",
        "6 relay retry 451 later 1",
        "7 relay retry 451 later 1",
        "8  not_asked busy 1",
        "9 relay accepted 250 OK 1",
    ];
    assert_eq!(lines.collect::<Vec<_>>(), expected);
    assert_eq!(by_send[&SendId(3)], []);
    assert!(!by_send.contains_key(&OTHER_SEND));
}
