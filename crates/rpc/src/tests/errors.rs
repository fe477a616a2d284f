//! Tests the gRPC status that a client receives for each kind of error.
//!
//! `Fixture` runs a real server with a fake customer service, in which the customer id selects the error: `ghost` does
//! not exist, `slow` never responds, and so on.

use std::time::Duration;

use baton_ports::errors::{DefinitionsError, DocumentDiagnostic};
use baton_wire::document_faults;
use baton_wire::pb::v1::GetCustomerRequest;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt;

use super::fixture::Fixture;
use crate::status::RpcError;

/// Returns the code, the `ErrorInfo` reason and a summary of the other details.
fn summarise_status(status: &Status) -> (Code, String, String) {
    let details = status.get_error_details();
    let info = details.error_info().expect("every status has an ErrorInfo");
    assert_eq!(info.domain, "baton");
    let mut summaries = Vec::new();
    if let Some(bad) = details.bad_request() {
        summaries.extend(bad.field_violations.iter().map(|violation| format!("field {}", violation.field)));
    }
    if let Some(delay) = details.retry_info().and_then(|retry| retry.retry_delay) {
        summaries.push(format!("retry {}ms", delay.as_millis()));
    }
    if let Some(resource) = details.resource_info() {
        summaries.push(format!("resource {} {}", resource.resource_type, resource.resource_name));
    }
    if let Some(failure) = details.precondition_failure() {
        summaries.extend(failure.violations.iter().map(|violation| violation.description.clone()));
    }
    (status.code(), info.reason.clone(), summaries.join(", "))
}

#[tokio::test]
async fn customer_and_cluster_errors_map_to_codes_and_details() {
    let fixture = Fixture::start().await;
    let mut client = CustomerServiceClient::new(fixture.channel.clone());
    let cases = [
        ("ghost", Code::NotFound, "NOT_FOUND", "resource customer ghost", "customer `ghost` does not exist"),
        ("wrong", Code::InvalidArgument, "INVALID_FIELD", "field until", "until: has passed: write a later instant"),
        (
            "elsewhere",
            Code::Unavailable,
            "SHARD_UNAVAILABLE",
            "retry 300ms",
            "shard 3 is unavailable: no leader; try again in 300ms",
        ),
        ("busy", Code::ResourceExhausted, "BOUND_REACHED", "retry 20ms", "mailbox is full: try again in 20ms"),
        ("lost", Code::Unknown, "OUTCOME_UNKNOWN", "retry 1000ms", "the outcome is unknown; it is safe to retry"),
        ("later", Code::Unavailable, "CLUSTER_UNAVAILABLE", "retry 1000ms", "no quorum; try again"),
        (
            "refused",
            Code::FailedPrecondition,
            "CLUSTER_STATE",
            "customer time is not stepped here",
            "customer time is not stepped here",
        ),
        ("broken", Code::Internal, "INTERNAL", "", "internal error: see the node's log for details"),
        (
            "",
            Code::InvalidArgument,
            "INVALID_FIELD",
            "field customer_id",
            "customer_id: customer_id is empty: expected 1 to 256 bytes of UTF-8",
        ),
    ];
    for (customer, code, reason, details, message) in cases {
        let request =
            GetCustomerRequest { workspace: 0, customer_id: customer.to_owned(), stale: false, overview: false };
        let status = client.get(request).await.unwrap_err();
        assert_eq!(summarise_status(&status), (code, reason.to_owned(), details.to_owned()), "{customer}");
        assert_eq!(status.message(), message);
    }
}

#[tokio::test]
async fn a_call_that_takes_too_long_ends_with_its_deadline() {
    baton_testkit::virtual_time::advance_while_idle();
    let fixture = Fixture::start().await;
    let mut client = CustomerServiceClient::new(fixture.channel.clone());
    let mut request = Request::new(GetCustomerRequest {
        workspace: 0,
        customer_id: "slow".to_owned(),
        stale: false,
        overview: false,
    });
    request.set_timeout(Duration::from_millis(500));
    let status = client.get(request).await.unwrap_err();
    let expected = (Code::DeadlineExceeded, "DEADLINE".to_owned(), "retry 1000ms".to_owned());
    assert_eq!(summarise_status(&status), expected, "the server responds before the client times out");
}

/// Returns the status for a document with one validation error on each of `lines`.
fn invalid_documents_status(lines: std::ops::RangeInclusive<u64>) -> Status {
    let diagnostic = |line| DocumentDiagnostic {
        code: baton_model::diagnostic::DiagnosticCode::InvalidValue,
        file: "welcome.yaml".to_owned(),
        line,
        column: 5,
        path: "steps[2].next".to_owned(),
        message: "`nowhere` is no step: write the id of one".to_owned(),
    };
    RpcError::from(DefinitionsError::Invalid { faults: lines.map(diagnostic).collect() }).into()
}

#[test]
fn document_errors_appear_as_violations_and_as_a_list() {
    let status = invalid_documents_status(2..=3);
    let violations = "field welcome.yaml:2:5 steps[2].next, field welcome.yaml:3:5 steps[2].next".to_owned();
    assert_eq!(summarise_status(&status), (Code::InvalidArgument, "INVALID_DOCUMENTS".to_owned(), violations));
    assert_eq!(status.message(), "nothing was published: the documents have 2 errors");
    let list = document_faults::find(status.details()).unwrap();
    assert_eq!(list.total_count, 2);
    assert_eq!(list.errors[1].line, 3);
    assert_eq!(list.errors[1].path, "steps[2].next");
    assert_eq!(list.errors[1].message, "`nowhere` is no step: write the id of one");
}

#[test]
fn document_errors_that_do_not_fit_the_headers_are_only_counted() {
    let status = invalid_documents_status(1..=500);
    let list = document_faults::find(status.details()).unwrap();
    assert_eq!(list.total_count, 500);
    assert!((10..500).contains(&list.errors.len()), "{} of 500 fit", list.errors.len());
    assert!(status.details().len() < 6_000, "{} bytes must fit in 8 KiB as Base64", status.details().len());
    let listed = list.errors.len();
    let expected = format!(
        "nothing was published: the documents have 500 errors (the details list the first {listed}; call Validate for \
         all)"
    );
    assert_eq!(status.message(), expected);
}
