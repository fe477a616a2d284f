//! Sends events until each has a final result, by making the calls that the `IngestPlanner` requests.

mod planner;

use baton_wire::limits::bytes_in_request;
use baton_wire::pb::v1 as pb;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tokio::time::sleep;
use tonic::Status;

use crate::answer::Answer;
use crate::client::{Client, random_jitter};
use crate::failure::CallFailure;
use crate::hint::ShardLeaderHint;
use planner::{IngestCallOutcome, IngestLimits, IngestPlanner, PlannedCall};

impl Client {
    /// Sends events, retrying until each has a final result or [`give_up_after`](crate::ClientConfig::give_up_after)
    /// has passed. Returns one [`Answer`] per event, in the same order.
    ///
    /// Each customer's events are accepted in the order given. The client splits the events into batches itself, so
    /// passing many at once is as fast as batching them yourself. Concurrent calls are not coordinated, so pass all of
    /// a customer's events to the same call.
    ///
    /// Dropping the future stops sending. Events that were in flight may still have been accepted.
    pub fn ingest(&self, events: Vec<pb::Event>) -> BoxFuture<'_, Vec<Answer>> {
        Box::pin(async move { self.ingest_with_warnings(events).await.into_iter().map(|(answer, _)| answer).collect() })
    }

    /// Like [`Self::ingest`], and returns each event's warnings with its answer. That includes the warning about a
    /// duplicate whose id was first used for another event.
    pub fn ingest_with_warnings(&self, events: Vec<pb::Event>) -> BoxFuture<'_, Vec<(Answer, Vec<pb::EventWarning>)>> {
        Box::pin(async move {
            let mut warnings = vec![Vec::new(); events.len()];
            let bounds = IngestLimits {
                give_up_at: self.now() + self.config().give_up_after,
                call_wait_max: self.config().call_wait_max,
                calls_in_flight_max: self.config().calls_in_flight_max,
            };
            let sized = events.iter().map(|event| (event.customer_id.as_str(), bytes_in_request(event)));
            let mut planner = IngestPlanner::new(sized, bounds);
            let mut calls = FuturesUnordered::new();
            loop {
                self.refresh_if_due();
                let now = self.now();
                let planned = {
                    let routes = self.routes();
                    planner.plan(now, |customer| routes.node_for_customer(customer, now))
                };
                if planner.is_done() {
                    return planner.into_answers().into_iter().zip(warnings).collect();
                }
                calls.extend(planned.into_iter().map(|call| self.send(call, &events)));
                let pause = planner.next_plan(now).saturating_sub(now);
                tokio::select! {
                    Some((call, outcome)) = calls.next() => {
                        for (event, result) in call.events.iter().zip(outcome.iter().flat_map(|it| &it.results)) {
                            warnings[*event] = warnings_of(result);
                        }
                        let end = self.handle_response(&call, outcome, &events);
                        planner.complete_call(call.id, end, self.now(), random_jitter());
                    }
                    () = sleep(pause) => {}
                }
            }
        })
    }

    async fn send(&self, call: PlannedCall, events: &[pb::Event]) -> (PlannedCall, Result<pb::IngestResponse, Status>) {
        let events = call.events.iter().map(|event| events[*event].clone()).collect();
        let mut request = tonic::Request::new(pb::IngestRequest { workspace: 0, store_if_parked: false, events });
        request.set_timeout(call.timeout);
        let outcome = self.node(&call.to).events().ingest(request).await;
        (call, outcome.map(tonic::Response::into_inner))
    }

    /// Updates the routes from a response, and converts it for the planner.
    fn handle_response(
        &self,
        call: &PlannedCall,
        outcome: Result<pb::IngestResponse, Status>,
        events: &[pb::Event],
    ) -> IngestCallOutcome {
        let now = self.now();
        let mut routes = self.routes();
        match outcome {
            Ok(response) => {
                routes.mark_reachable(&call.to);
                for (event, result) in call.events.iter().zip(&response.results) {
                    routes.record_result(&call.to, &events[*event].customer_id, result);
                }
                for hint in response.hints.iter().filter_map(ShardLeaderHint::from_pb) {
                    routes.learn(hint);
                }
                IngestCallOutcome::Responded(response.results)
            }
            Err(status) => {
                let failure = CallFailure::from_status(&status);
                match failure {
                    // A node refuses a whole batch only if it accepts no events at all.
                    CallFailure::NotApplied { .. } => routes.avoid(&call.to, now),
                    _ => routes.record_failure(&call.to, failure, now),
                }
                if failure == CallFailure::Permanent {
                    return IngestCallOutcome::Refused(status);
                }
                IngestCallOutcome::Failed { reason: status.message().to_owned(), after: failure.after() }
            }
        }
    }
}

fn warnings_of(result: &pb::EventResult) -> Vec<pb::EventWarning> {
    match &result.result {
        Some(pb::event_result::Result::Accepted(accepted)) => accepted.warnings.clone(),
        Some(pb::event_result::Result::Duplicate(duplicate)) => duplicate.warnings.clone(),
        _ => Vec::new(),
    }
}
