//! Gathers what `baton cluster health` reports, for programs.

use std::time::Duration;

use baton_rpc::deadline::CallDeadline;
use baton_rpc::status::RpcError;
use baton_wire::health;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_server::JourneyService as _;
use baton_wire::pb::v1::source_service_server::SourceService as _;
use tonic::{Request, Response};

use super::ClusterService;

/// How long the sources and the statistics may take. Health then warns that it lacks them.
const DETAILS_WAIT_MAX: Duration = Duration::from_secs(5);

impl ClusterService {
    pub(super) async fn health(&self, deadline: CallDeadline) -> Result<admin::Health, RpcError> {
        let details = deadline.at_most(DETAILS_WAIT_MAX);
        let (cluster, sources, stats) = futures::join!(
            self.view(deadline),
            details.run(self.sources.list(Request::new(pb::ListSourcesRequest::default()))),
            details.run(self.journeys.stats(Request::new(pb::StatsRequest { days: 2, ..Default::default() }))),
        );
        let sources = sources.ok().and_then(Result::ok).map(Response::into_inner);
        let stats = stats.ok().and_then(Result::ok).map(Response::into_inner);
        Ok(health::report(&cluster?, sources.as_ref(), stats.as_ref(), self.clock.wall_now()))
    }
}
