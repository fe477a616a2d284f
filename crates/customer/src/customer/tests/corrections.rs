//! Tests how publishing new documents affects a message that is already pending.
//!
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use baton_model::reason::Reason;

use super::*;
use crate::PermitResponse;

const TEMPLATE: &str = "{kind: Channel, id: app, type: webhook}\n---\n{kind: Template, id: news, text: News}\n";

/// Returns [`TEMPLATE`] and a one-message journey that has the extra YAML `fields`.
fn journey(fields: &str) -> String {
    format!(
        "{TEMPLATE}---\n{{kind: Journey, id: news, category: service, entry: {{event: Signed Up}}, {fields}, \
         steps: [{{id: send, message: {{channel: app, template: news}}}}]}}\n"
    )
}

/// Publishes `documents` as version 2 and signs the customer up. Returns the fixture and the id of the pending message.
fn with_pending_send(documents: &str) -> (Fixture, SendId) {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(documents, 2)));
    fixture.apply(sign_up("m-1"));
    let send = fixture.customer.sections().ledger.pending().next().unwrap().id;
    (fixture, send)
}

/// Requests permission for a delivery attempt. Returns the version of the documents that the message is rendered from,
/// or `None` if the attempt is refused.
fn permit(fixture: &mut Fixture, send: SendId) -> Option<u64> {
    let response = fixture.apply(CustomerCommand::Permit { send, epoch: Epoch(1) }).response;
    if let CommandResponse::Permit(PermitResponse::Given(permitted)) = response {
        Some(permitted.version.0)
    } else {
        None
    }
}

#[test]
fn a_retry_uses_the_new_template_only_if_earlier_attempts_certainly_failed() {
    let documents = journey("running: {policy: follow}");
    let reason = Reason::new(ReasonCode::Provider, "");
    for (outcome, version) in [(AttemptOutcome::Failed(reason.clone()), 3), (AttemptOutcome::Unknown(reason), 2)] {
        let (mut fixture, send) = with_pending_send(&documents);
        assert_eq!(permit(&mut fixture, send), Some(2));
        fixture.apply(CustomerCommand::Settle {
            send,
            attempt: None,
            outcome,
            provider_reply: ProviderReply::default(),
        });
        fixture.library.insert(Arc::new(publish(&documents.replace("News", "Corrected"), 3)));
        assert_eq!(permit(&mut fixture, send), Some(version));
    }
}

#[test]
fn an_enrolment_sends_nothing_once_the_segment_of_its_exit_rule_is_deleted() {
    let segment = "---\n{kind: Segment, id: minors, rule: customer.traits.age < 18}\n";
    for (remaining, version) in [(segment, Some(2)), ("", None)] {
        let (mut fixture, send) = with_pending_send(&(journey("exit: [{when: {segment: minors}}]") + segment));
        fixture.library.insert(Arc::new(publish(&format!("{TEMPLATE}{remaining}"), 3)));
        assert_eq!(permit(&mut fixture, send), version);
    }
}
