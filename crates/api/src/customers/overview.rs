//! Builds the overview of a customer's current state.

use baton_customer::{Customer, Enrolment, MergeCause, MergeClaim, ParkedState, WaitState, identity_from_history};
use baton_model::cap_usage::CapUsage;
use baton_model::identity::IdentityStatus;
use baton_model::permission::CustomerRecipient;
use baton_model::text_id::CustomerId;
use baton_model::time::zone_name;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::{backlog, inputs};
use baton_wire::pb::v1 as pb;
use baton_wire::{instant, message, profile};
use baton_worker::customers::AgedRead;

use super::{CustomerService, read_level, staleness_to_pb};
use crate::string_or_empty;

impl CustomerService {
    pub(super) async fn overview(
        &self,
        request: pb::GetCustomerRequest,
        id: CustomerId,
    ) -> Result<pb::Customer, RpcError> {
        let level = read_level(request.stale);
        let AgedRead { value: mut customer, staleness: age } = self.customers.customer_at(level, &id).await?;
        let snapshot = self.customers.environment_snapshot();
        let mut response = customer_to_pb(&customer);
        response.staleness = age.map(staleness_to_pb);
        let person = CustomerRecipient { id: &id, profile: customer.sections().profile };
        response.permissions = self.permissions(&[person]).await.unwrap_or_default().concat();
        if person.profile.identity != IdentityStatus::Unknown {
            person.profile.identity.name().clone_into(&mut response.identity);
        }
        if request.overview && baton_customer::needs_history(person.profile) {
            let id = id.clone();
            let profile = person.profile.clone();
            let read = move |records: &dyn Records| {
                let mut history = inputs(records, &id, u64::MAX, usize::MAX)?;
                history.reverse();
                Ok(identity_from_history(&id, &profile, &history))
            };
            self.customers.read_at(level, customer.id(), read).await?.value.name().clone_into(&mut response.identity);
        }
        if request.overview {
            let environment = snapshot.environment();
            response.name = customer.sections().profile.name();
            let status = self.email_statuses(&[person]).await.unwrap_or_default().pop();
            response.email_status = status.map(profile::email_status_to_pb);
            response.time = Some(instant::to_pb(snapshot.at));
            response.zone = zone_name(&customer.explain_zone(None, &environment)).into_owned();
            response.caps = customer.explain_caps(&environment).into_iter().map(cap_use).collect();
        }
        if !response.time_zones.is_empty() && response.time_zones.iter().all(|stated| stated.zone.is_empty()) {
            let cluster = self.system.topology().cluster.clone();
            response.fallback_zone = cluster.map_or_else(|| "UTC".to_owned(), |cluster| cluster.fallback_zone);
        }
        if let Some(parked) = customer.parked(snapshot.library.current().version).map(parking_to_pb) {
            let stored =
                self.customers.read_at(level, customer.id(), move |records| backlog(records, &id)).await?.value;
            response.parking = Some(pb::Parking { stored_events: stored.end - stored.start, ..parked });
        }
        Ok(response)
    }
}

/// Converts the customer's own state. Enrolments and messages come oldest first.
pub(super) fn customer_to_pb(customer: &Customer) -> pb::Customer {
    let sections = customer.sections();
    let mut enrolments: Vec<&Enrolment> = sections.enrolments.live.values().collect();
    enrolments.sort_by_key(|enrolment| (enrolment.entered_at, enrolment.id));
    let mut pending: Vec<_> = sections.ledger.pending().collect();
    pending.sort_by_key(|send| (send.decided_at, send.id));
    let segments = sections.segments.members.iter().map(|(segment, since)| pb::SegmentMembership {
        segment: segment.to_string(),
        since: Some(instant::to_pb(*since)),
    });
    let merged = sections.identity.aliases.iter().map(|claim| alias(claim, false));
    pb::Customer {
        customer_id: customer.id().to_string(),
        segments: segments.collect(),
        aliases: merged.chain(sections.identity.claims.iter().map(|claim| alias(claim, true))).collect(),
        enrolments: enrolments.into_iter().map(enrolment).collect(),
        pending_messages: pending.into_iter().map(|send| message::to_pb(customer.id(), send)).collect(),
        next_deadline: sections.timers.armed.values().min().copied().map(instant::to_pb),
        conversation: baton_jobs::conversations::to_pb(customer),
        ..profile::to_pb(sections.profile)
    }
}

/// Describes why a customer's decisions are suspended. The number of stored events is left unset.
pub(super) fn parking_to_pb(parked: &ParkedState) -> pb::Parking {
    pb::Parking {
        since: Some(instant::to_pb(parked.since)),
        dead_letter: parked.dead_letter.clone(),
        definitions_version: parked.version.0,
        stored_events: 0,
    }
}

fn alias(MergeClaim { secondary, at, cause, .. }: &MergeClaim, in_progress: bool) -> pb::Alias {
    let (by, reason) = match cause {
        MergeCause::Event { .. } => Default::default(),
        MergeCause::Operator { by, reason } => (by.to_string(), reason.clone()),
    };
    pb::Alias { customer_id: secondary.to_string(), time: Some(instant::to_pb(*at)), by, reason, in_progress }
}

fn cap_use(CapUsage { policy, scope, used, limit }: CapUsage) -> pb::CapUse {
    pb::CapUse { policy: policy.to_string(), used, limit, scope }
}

fn enrolment(enrolment: &Enrolment) -> pb::Enrolment {
    let position = &enrolment.position;
    let deadline = match &position.waiting {
        WaitState::Until { deadline } | WaitState::Retry { deadline } => Some(*deadline),
        WaitState::Conditions { deadline, .. }
        | WaitState::Sends { deadline }
        | WaitState::Approval { deadline, .. } => *deadline,
        WaitState::Arriving | WaitState::Queued | WaitState::Finishing { .. } | WaitState::Faulted { .. } => None,
    };
    pb::Enrolment {
        id: enrolment.id.to_string(),
        journey: enrolment.journey.to_string(),
        version: enrolment.version.0,
        key: string_or_empty(enrolment.key.as_ref()),
        run: enrolment.run.0,
        start_time: Some(instant::to_pb(enrolment.entered_at)),
        step: position.step.to_string(),
        visit: position.visit.0,
        step_time: Some(instant::to_pb(position.entered_at)),
        deadline: deadline.map(instant::to_pb),
        queued: position.waiting == WaitState::Queued,
    }
}
