//! The background jobs of all nodes.

use baton_model::time::to_millis;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_worker::job_runner::{FailurePolicy, JobScope, JobState, JobStatus};

use super::ClusterService;
use super::view::VIEW_MAX;

impl ClusterService {
    pub(super) async fn jobs(&self, deadline: CallDeadline) -> pb::ListJobsResponse {
        let jobs = self.readiness.jobs.statuses().into_iter().map(|job| self.job_to_pb(job)).collect();
        let own = pb::ListJobsResponse { jobs, missing_nodes: Vec::new() };
        if !self.forwarder.may_forward() {
            return own;
        }
        let there = method!(ClusterServiceClient::list_jobs);
        let parts = self.forwarder.query_all_nodes(
            deadline.at_most(VIEW_MAX),
            &pb::ListJobsRequest {},
            async { Ok(own) },
            there,
        );
        let mut all = pb::ListJobsResponse::default();
        for part in parts.await {
            match part.result {
                Ok(response) => all.jobs.extend(response.jobs),
                Err(_) => all.missing_nodes.push(part.node.node.0),
            }
        }
        all.jobs.sort_by_cached_key(|job| (job.name.clone(), job.instance.len(), job.instance.clone(), job.node));
        all
    }

    fn job_to_pb(&self, job: JobStatus) -> pb::Job {
        let stored = self.system.topology().job_run(job.name, &job.instance).map(|run| run.at);
        let started = job.started.map(|started| to_millis(self.system.now() - started.elapsed()));
        let scope = match job.scope {
            JobScope::Node => "node",
            JobScope::Controller => "controller",
            JobScope::ListLeader => "list-leader",
            JobScope::ShardLeader => "shard-leader",
        };
        let state = match job.state {
            JobState::Waiting => "waiting",
            JobState::Running => "running",
            JobState::Retrying => "retrying",
        };
        let failure_policy = match job.policy {
            FailurePolicy::Retry => "retry",
            FailurePolicy::Unready => "unready",
        };
        pb::Job {
            name: job.name.to_owned(),
            instance: job.instance,
            node: self.system.node().0,
            scope: scope.to_owned(),
            state: state.to_owned(),
            failure_policy: failure_policy.to_owned(),
            last_run_time: stored.or(started).map(instant::to_pb),
            failures: job.failures,
            error: job.error,
        }
    }
}
