//! The names of the events, properties and traits that have arrived on any node.

use baton_model::event_names::{EventNames, NameUsage};
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;
use jiff::Timestamp;

use super::JourneyService;

impl JourneyService {
    pub(crate) async fn event_names(&self, deadline: CallDeadline) -> Result<pb::ListEventNamesResponse, RpcError> {
        let here = async { Ok(to_pb(&self.names.local(&self.customers).await?)) };
        let merge = |parts: Vec<pb::ListEventNamesResponse>| {
            let mut all = EventNames::default();
            for part in parts {
                all.merge(from_pb(part));
            }
            all.trim(Timestamp::MIN);
            Ok(to_pb(&all))
        };
        let request = pb::ListEventNamesRequest::default();
        let there = method!(InsightServiceClient::list_event_names);
        self.forwarder.query_all_leaders(deadline, &request, here, there, merge).await
    }
}

fn to_pb(all: &EventNames) -> pb::ListEventNamesResponse {
    let names = all.usage.iter().flat_map(|(event, fields)| {
        fields.iter().map(|(field, usage)| pb::CountedName {
            event: event.clone(),
            field: field.clone(),
            types: usage.type_names().map(str::to_owned).collect(),
            count: usage.count,
            last_time: Some(instant::to_pb(usage.last_at)),
        })
    });
    let [start_time, drop_time] = [all.started_at, all.dropped_at].map(|at| at.map(instant::to_pb));
    pb::ListEventNamesResponse { names: names.collect(), start_time, drop_time }
}

pub(crate) fn from_pb(listed: pb::ListEventNamesResponse) -> EventNames {
    let at = |time: Option<_>| instant::from_pb(time?).ok();
    let mut all =
        EventNames { started_at: at(listed.start_time), dropped_at: at(listed.drop_time), ..EventNames::default() };
    for pb::CountedName { event, field, types, count, last_time } in listed.names {
        let types = types.iter().fold(0, |all, name| all | NameUsage::type_bit(name));
        all.usage
            .entry(event)
            .or_default()
            .insert(field, NameUsage { count, last_at: at(last_time).unwrap_or_default(), types });
    }
    all
}
