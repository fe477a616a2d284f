//! The status of providers, summed over all nodes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use baton_config::ProviderKind;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::method;
use baton_rpc::request::check_workspace;
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use tonic::Request;

use super::MessageService;

/// The most errors listed for a provider, which is as many as each node keeps.
const ERRORS_MAX: usize = 5;

/// How long another node may take before its counts are left out.
const PEER_CALL_MAX: Duration = Duration::from_secs(3);

impl MessageService {
    pub(super) async fn provider_status(
        &self,
        request: Request<pb::ListProvidersRequest>,
    ) -> Result<pb::ListProvidersResponse, RpcError> {
        check_workspace(request.get_ref().workspace)?;
        let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?.at_most(PEER_CALL_MAX);
        if !self.forwarder.may_forward() {
            return Ok(self.own_providers());
        }
        let here = async { Ok(self.own_providers()) };
        let there = method!(MessageServiceClient::list_providers);
        let mut parts = Vec::new();
        let mut missing_nodes = Vec::new();
        for response in self.forwarder.query_all_nodes(deadline, request.get_ref(), here, there).await {
            match response.result {
                Ok(part) => parts.push(part),
                Err(_) => missing_nodes.push(response.node.node.0),
            }
        }
        Ok(pb::ListProvidersResponse { missing_nodes, ..merge(parts) })
    }

    fn own_providers(&self) -> pb::ListProvidersResponse {
        let failing = self.providers.failing();
        let waiting = self.providers.waiting.all();
        let providers = self.providers.courier.activity().map(|(name, channels, activity)| {
            let queues = waiting.iter().filter(|queue| queue.obstacle.provider.as_deref() == Some(name));
            let error = |(at, outcome, answer): (_, &str, _)| pb::ProviderError {
                time: Some(instant::to_pb(at)),
                outcome: outcome.to_owned(),
                answer,
            };
            let inbound = self.providers.inbound_of(name);
            let unmatched = inbound.unmatched.into_iter().map(|(reason, (count, last))| pb::UnmatchedItems {
                reason: reason.code().to_owned(),
                description: reason.description().to_owned(),
                count,
                last_time: Some(instant::to_pb(last)),
            });
            pb::ProviderStatus {
                reports: inbound.reports,
                replies: inbound.replies,
                unmatched: unmatched.collect(),
                mailbox_error: inbound.mailbox_error.map_or_default(|(error, _)| error),
                name: name.to_owned(),
                channels,
                failing_since_time: failing.iter().find(|it| it.provider == name).map(|it| instant::to_pb(it.since)),
                waiting: queues.clone().map(|queue| queue.sends as u64).sum(),
                waiting_seconds: queues.map(|queue| queue.longest_wait.as_secs()).max().unwrap_or(0),
                attempts: activity.attempts,
                is_file: self
                    .config
                    .delivery
                    .providers
                    .get(name)
                    .is_some_and(|provider| matches!(provider.kind, ProviderKind::File { .. })),
                failures: activity.failures,
                latency_ms: activity.median().as_secs_f64() * 1_000.0,
                errors: activity.errors.into_iter().map(error).collect(),
            }
        });
        pb::ListProvidersResponse {
            providers: providers.collect(),
            public_url: self.links.url.clone().unwrap_or_default(),
            missing_nodes: Vec::new(),
        }
    }
}

fn merge(parts: Vec<pb::ListProvidersResponse>) -> pb::ListProvidersResponse {
    let public_url = parts.iter().map(|part| part.public_url.clone()).max().unwrap_or_default();
    let mut all = BTreeMap::<String, pb::ProviderStatus>::new();
    for part in parts.into_iter().flat_map(|part| part.providers) {
        let sum = all.entry(part.name.clone()).or_default();
        sum.name = part.name;
        sum.channels = part.channels;
        sum.failing_since_time =
            sum.failing_since_time.into_iter().chain(part.failing_since_time).min_by_key(|at| at.seconds);
        sum.waiting += part.waiting;
        sum.is_file |= part.is_file;
        sum.waiting_seconds = sum.waiting_seconds.max(part.waiting_seconds);
        sum.attempts += part.attempts;
        sum.failures += part.failures;
        sum.latency_ms = sum.latency_ms.max(part.latency_ms);
        sum.errors.extend(part.errors);
        sum.errors.sort_by_key(|error| Reverse(error.time.map(|at| at.seconds)));
        sum.errors.truncate(ERRORS_MAX);
        sum.reports += part.reports;
        sum.replies += part.replies;
        sum.mailbox_error = part.mailbox_error.max(std::mem::take(&mut sum.mailbox_error));
        for items in part.unmatched {
            match sum.unmatched.iter_mut().find(|known| known.reason == items.reason) {
                Some(known) => {
                    known.count += items.count;
                    known.last_time = known.last_time.into_iter().chain(items.last_time).max_by_key(|at| at.seconds);
                }
                None => sum.unmatched.push(items),
            }
        }
    }
    pb::ListProvidersResponse { providers: all.into_values().collect(), public_url, missing_nodes: Vec::new() }
}
