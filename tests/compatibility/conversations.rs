//! A customer with a conversation, and its row in the queue, of format 9.

use baton_customer::{ConversationRowChange, Customer, StoredCustomer};
use baton_model::conversation::{Conversation, ConversationState, Escalation, Excerpt, MessageSummary};
use baton_storage::records::{self, conversations};
use jiff::Timestamp;

use crate::golden::golden;
use crate::samples::{RELEASED, full_customer, pause};
use crate::{stored, text};

#[test]
fn conversation_matches_golden_bytes() {
    let at = |second| Timestamp::from_second(second).unwrap();
    let conversation = Conversation {
        state: ConversationState::Waiting,
        since: at(1),
        revision: 2,
        owner: "mara".parse().ok(),
        escalation: Some(Escalation {
            team: "care".to_owned(),
            journey: "step-in".parse().unwrap(),
            at: at(3),
            pause: Some(pause()),
        }),
        latest: Some(MessageSummary {
            at: at(4),
            channel_type: "sms".to_owned(),
            excerpt: Excerpt { text: "Late".to_owned() },
            labels: vec!["angry".to_owned()],
        }),
        whatsapp: Some((at(5), "+49".to_owned())),
        last_reply: Some(RELEASED),
    };
    let mut state = StoredCustomer::default();
    state.sections.enrolments.conversation = Some(Box::new(conversation.clone()));
    let mut customer = Customer::restore("ada".parse().unwrap(), state);
    let mut decision = full_customer().1;
    decision.history.clear();
    decision.records.clear();
    decision.outbox.clear();
    decision.queue = Some(Box::new(ConversationRowChange { before: None, after: Some(conversation.queue_entry()) }));
    let written: Vec<_> = records::decision_writes(&mut customer, &decision).iter().map(text).collect();
    assert_eq!(written, golden("conversations-1.txt", &written));

    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "conversations-1.txt");
    let loaded = records::load_customer(read.as_ref(), customer.id()).unwrap().unwrap();
    assert_eq!(loaded.sections().enrolments, customer.sections().enrolments);
    let first = conversations::queue(read.as_ref(), conversation.state, None).next().unwrap().unwrap();
    assert_eq!(first, (customer.id().clone(), conversation.queue_entry()));
}
