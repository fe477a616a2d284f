//! Tests that one node rejects invalid input with the right code, field and position, without losing valid input.

use baton_wire::document_faults;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::json;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use crate::harness::{NodeProcess, accepted, files, ingest, read_timeline, track};

#[tokio::test(flavor = "multi_thread")]
async fn invalid_documents_are_rejected_atomically_with_a_position() {
    let node = NodeProcess::start().await;
    // Each case has a document, and the position, path and message of its first error.
    let malformed = "kind: Journey\nid: a\nsteps:\n  - {id: b, exit: done\n";
    refused(&node, malformed, (4, 5), "", "").await;
    let unknown_field = "kind: Topic\nid: news\ndefault: subscribed\ncolour: red\n";
    refused(&node, unknown_field, (4, 1), "colour", "`colour`").await;
    let unreachable = "kind: Journey\nid: a\ncategory: transactional\nentry: {event: E}\n\
        steps:\n  - {id: first, exit: done}\n  - {id: second, exit: done}\n";
    refused(&node, unreachable, (7, 5), "steps[1]", "second").await;
    let nowhere =
        "kind: Journey\nid: a\ncategory: transactional\nentry: {event: E}\nsteps:\n  - {id: first, goto: {to: moon}}\n";
    refused(&node, nowhere, (6, 23), "steps[0].goto", "moon").await;

    let listed = node.connection().definitions().list(pb::ListDefinitionsRequest::default()).await.unwrap();
    assert_eq!(listed.into_inner().definitions, vec![], "nothing was published");
}

/// Asserts that `Apply` and `Validate` report the same error.
async fn refused(node: &NodeProcess, text: &str, position: (u64, u64), path: &str, message: &str) {
    let mut definitions = node.connection().definitions();
    let apply = pb::ApplyRequest { files: files(text), ..Default::default() };
    let status = definitions.apply(apply).await.unwrap_err();
    assert_eq!(reason(&status), (Code::InvalidArgument, "INVALID_DOCUMENTS".to_owned()), "{text}");
    let errors = document_faults::find(status.details()).unwrap().errors;
    let validate = pb::ValidateRequest { files: files(text), ..Default::default() };
    let validated = definitions.validate(validate).await.unwrap().into_inner().errors;
    assert_eq!(errors, validated, "{text}");
    let fault = &errors[0];
    assert_eq!((fault.file.as_str(), fault.line, fault.column), ("test.yaml", position.0, position.1), "{fault:?}");
    assert_eq!(fault.path, path, "{fault:?}");
    assert!(fault.message.contains(message), "{fault:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_event_is_rejected_without_affecting_its_batch() {
    let node = NodeProcess::start().await;
    let connection = node.connection();
    let good = |id: &str| track("ana", id, "Seen", &json!({}));
    let large = track("ana", "large", "Seen", &json!({"text": "x".repeat(40_000)}));
    // The field at fault, and an event with that fault.
    let bad = [
        ("timestamp", pb::Event { timestamp: "yesterday".to_owned(), ..good("a") }),
        ("timestamp", pb::Event { timestamp: "2026-13-01T00:00:00Z".to_owned(), ..good("b") }),
        ("sent_at", pb::Event { sent_at: "12:00".to_owned(), ..good("c") }),
        ("customer_id", pb::Event { customer_id: String::new(), ..good("d") }),
        ("message_id", pb::Event { message_id: "x".repeat(257), ..good("e") }),
        ("name", pb::Event { name: String::new(), ..good("f") }),
        ("type", pb::Event { r#type: 77, ..good("g") }),
        ("properties", large),
        // Decoded, these objects would take 16 MB. The request is rewritten instead, with all its events.
        ("properties", track("ana", "dense", "Seen", &json!({"items": vec![json!({"": null}); 20_000]}))),
    ];
    let mut batch = vec![good("first")];
    for (number, (_, event)) in bad.iter().enumerate() {
        batch.extend([event.clone(), good(&format!("after-{number}"))]);
    }
    let answers = ingest(connection, batch).await.unwrap();
    for (number, answer) in answers.iter().enumerate() {
        let fault = number.checked_sub(1).filter(|position| position % 2 == 0).map(|position| bad[position / 2].0);
        match (fault, answer) {
            (None, EventResult::Accepted(_)) => {}
            (Some(field), EventResult::Rejected(rejected)) => {
                assert_eq!((rejected.reason.as_str(), rejected.field.as_str()), ("invalid_event", field));
                assert!(!rejected.message.is_empty(), "{rejected:?}");
            }
            other => panic!("event {number}: {other:?}"),
        }
    }
    let old = pb::Event { timestamp: "2001-01-01T00:00:00Z".to_owned(), ..good("old") };
    match &ingest(connection, vec![old]).await.unwrap()[..] {
        [EventResult::Rejected(rejected)] => assert_eq!(rejected.reason, "too_old", "{rejected:?}"),
        other => panic!("{other:?}"),
    }
    let timeline = read_timeline(connection, "ana").await;
    let taken: Vec<&str> = timeline.message_ids().collect();
    let expected: Vec<String> =
        ["first".to_owned()].into_iter().chain((0..bad.len()).map(|number| format!("after-{number}"))).collect();
    assert_eq!(taken, expected, "exactly the good ones are there, in order");
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_that_are_wrong_are_refused_by_code_and_field() {
    let node = NodeProcess::start().await;
    let connection = node.connection();
    let event = track("ana", "m", "Seen", &json!({}));

    let elsewhere = pb::IngestRequest { workspace: 1, store_if_parked: false, events: vec![event.clone()] };
    field(&connection.events().ingest(elsewhere).await.unwrap_err(), "workspace");
    let many = pb::IngestRequest { workspace: 0, store_if_parked: false, events: vec![event.clone(); 1_001] };
    field(&connection.events().ingest(many).await.unwrap_err(), "events");
    let heavy = track("ana", "heavy", "Seen", &json!({"text": "x".repeat(5 << 20)}));
    let status = ingest(connection, vec![heavy]).await.unwrap_err();
    assert_eq!(status.code(), Code::OutOfRange, "{status:?}");

    let whom = |customer: &str| pb::GetCustomerRequest {
        workspace: 0,
        customer_id: customer.to_owned(),
        stale: false,
        overview: false,
    };
    let unknown = connection.customers().get(whom("nobody")).await.unwrap_err();
    assert_eq!(reason(&unknown), (Code::NotFound, "NOT_FOUND".to_owned()));
    let details = unknown.get_error_details();
    let resource = details.resource_info().unwrap();
    assert_eq!((resource.resource_type.as_str(), resource.resource_name.as_str()), ("customer", "nobody"));
    let request = pb::TimelineRequest { customer_id: "nobody".to_owned(), ..Default::default() };
    assert_eq!(connection.customers().timeline(request).await.unwrap_err().code(), Code::NotFound);
    field(&connection.customers().get(whom("")).await.unwrap_err(), "customer_id");
    let page = pb::TimelineRequest { customer_id: "ana".to_owned(), page_size: 1_001, ..Default::default() };
    field(&connection.customers().timeline(page).await.unwrap_err(), "page_size");
    let token = pb::ListMessagesRequest { page_token: "made up".to_owned(), ..Default::default() };
    field(&connection.messages().list(token).await.unwrap_err(), "page_token");

    accepted(connection, vec![event]).await;
    assert_eq!(
        read_timeline(connection, "ana").await.message_ids().collect::<Vec<_>>(),
        ["m"],
        "what was refused left nothing"
    );
}

fn reason(status: &Status) -> (Code, String) {
    let details = status.get_error_details();
    (status.code(), details.error_info().map_or_default(|info| info.reason.clone()))
}

fn field(status: &Status, field: &str) {
    assert_eq!(reason(status), (Code::InvalidArgument, "INVALID_FIELD".to_owned()), "{status:?}");
    let details = status.get_error_details();
    let fields: Vec<&str> =
        details.bad_request().unwrap().field_violations.iter().map(|violation| violation.field.as_str()).collect();
    assert_eq!(fields, [field]);
}
