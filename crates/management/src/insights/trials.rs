//! The results of the trials of policies.

use baton_jobs::results::experiments;
use baton_jobs::results::participants::{AwaitedEvents, ParticipantCounts, selection};
use baton_jobs::unknown_id_error;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_stats::StatsScope;
use baton_storage::records::StatsReader;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;

use super::InsightService;

impl InsightService {
    pub(super) async fn trials(
        &self,
        deadline: CallDeadline,
        request: &pb::GetTrialsRequest,
    ) -> Result<pb::GetTrialsResponse, RpcError> {
        let library = self.0.definitions.newest();
        let only = request.policy.as_str();
        let policies = &library.current().policies;
        match policies.get(only) {
            None if !only.is_empty() => {
                let known: Vec<_> = policies.values().map(|policy| policy.id.as_str()).collect();
                return Err(unknown_id_error("policy", only, &known).into());
            }
            Some(policy) if policy.trial.is_none() => {
                return Err(
                    invalid_field("policy", format!("`{only}` has no trial: add `trial` to its document")).into()
                );
            }
            _ => {}
        }
        let here = async {
            let mut trials = Vec::new();
            for policy in policies.values() {
                let Some(trial) = policy.trial.as_ref().filter(|_| only.is_empty() || policy.id.as_str() == only)
                else {
                    continue;
                };
                let mut participants = ParticipantCounts::default();
                for served in self.0.customers.led() {
                    let scope = StatsScope::Policy(policy.id.clone());
                    let calendar = self.0.customers.calendar();
                    let read = served.read(move |records| {
                        ParticipantCounts::read(
                            &StatsReader::new(records)?,
                            &scope,
                            &selection(None, None, AwaitedEvents::Orders, &calendar),
                            &calendar,
                        )
                    });
                    participants.add(read.await?);
                }
                trials.push(experiments::trial(&policy.id, trial, &participants));
            }
            Ok(pb::GetTrialsResponse { trials })
        };
        let merge = |parts: Vec<pb::GetTrialsResponse>| {
            let mut parts = parts.into_iter();
            let mut sum = parts.next().unwrap_or_default();
            parts.flat_map(|part| part.trials).for_each(|more| experiments::add(&mut sum.trials, more));
            sum.trials.iter_mut().for_each(experiments::judge);
            Ok(sum)
        };
        self.0
            .forwarder
            .query_all_leaders(deadline, request, here, method!(InsightServiceClient::get_trials), merge)
            .await
    }
}
