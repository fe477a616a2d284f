//! Instruction counts for decoding an event, encoding a decision as rows, encoding and decoding a log entry, and
//! loading a customer from rows.

use baton_customer::CustomerCommand;
use baton_model::event::EventKind;
use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use baton_shard_protocol::entry::{GroupEntry, RowBatch};
use baton_storage::entry;
use baton_storage::records::{decision_writes, load_customer};
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use benches_core::memory::InMemoryRows;
use benches_core::shop::{ExampleShop, event};
use prost::Message;
use serde_json::json;

/// Events of a regular customer.
const HISTORY: usize = 100;

pub fn count() {
    let shop = ExampleShop::open();
    let properties = json!({"order_id": "o1", "quantity": 2, "total": 19.9});
    let serde_json::Value::Object(fields) = &properties else { return };
    let message = pb::Event {
        customer_id: "ana".to_owned(),
        message_id: "m1".to_owned(),
        r#type: pb::EventType::Track.into(),
        name: "Order Completed".to_owned(),
        timestamp: "2026-06-01T10:00:00.123456Z".to_owned(),
        properties: Some(baton_wire::json::to_struct(fields)),
        ..pb::Event::default()
    };
    let bytes = message.encode_to_vec();
    crate::case("codec/event_read", || (), |()| pb::Event::decode(bytes.as_slice()).map(CustomerEvent::try_from));
    let order = || -> CustomerCommand { event("order", EventKind::Track, "Order Completed", &properties) };
    let mut customer = shop.known_customer(10);
    let decision = customer.apply(order(), &shop.environment(ExampleShop::morning()));
    crate::case(
        "codec/decision_written",
        || customer.clone(),
        |mut customer| (decision_writes(&mut customer, &decision), customer),
    );
    let batch = GroupEntry::Batch(RowBatch {
        epoch: Epoch(1),
        seq: Seq(1),
        definitions_version: DefinitionsVersion(1),
        at: ExampleShop::morning(),
        writes: decision_writes(&mut customer, &decision),
    });
    crate::case("codec/entry_there_and_back", || (), |()| entry::decode(&entry::encode(&batch)));
    let (memory, id) = InMemoryRows::for_customer(&shop, HISTORY);
    crate::case("codec/customer_read", || (), |()| load_customer(&memory, &id));
}
