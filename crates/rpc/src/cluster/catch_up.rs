//! The preview of a catch-up: each node reports on the shards that it leads, and the reports are added up.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use baton_model::catch_up::{OverdueMessages, Preview};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use tonic::Request;

use super::ClusterService;
use crate::deadline::{Deadline, WALK_MAX};
use crate::forward::fan_out::{Whom, whole};
use crate::forward::method;
use crate::status::Failure;

pub(super) async fn preview(
    service: &ClusterService,
    request: Request<pb::PreviewCatchUpRequest>,
) -> Result<pb::CatchUpPreview, Failure> {
    let ClusterService { cluster, way, .. } = service;
    let deadline = Deadline::of(request.metadata(), WALK_MAX)?;
    way.check_leads(request.metadata())?;
    let drop_before = crate::request::instant("drop_before", request.get_ref().drop_before)?;
    let here = async { Ok(to_pb(deadline.bound(cluster.preview_catch_up(drop_before)).await??)) };
    if !way.forwards() {
        return here.await;
    }
    let there = method!(ClusterServiceClient::preview_catch_up);
    Ok(sum(whole(way.ask_each(Whom::Leaders, deadline, request.get_ref(), here, there).await?)?))
}

fn to_pb(preview: Preview) -> pb::CatchUpPreview {
    let Preview { events, undated_events, skipped_customers, messages } = preview;
    let messages = messages.into_iter().map(|((journey, step, channel), counted)| pb::OverdueMessages {
        journey: journey.to_string(),
        step: step.to_string(),
        channel: channel.to_string(),
        send: counted.send,
        drop: counted.drop,
        defer: counted.defer,
        first_due_time: counted.first_due.map(instant::to_pb),
        customer_ids: counted.customers.iter().map(ToString::to_string).collect(),
    });
    pb::CatchUpPreview { events, undated_events, skipped_customers, messages: messages.collect() }
}

fn sum(previews: Vec<pb::CatchUpPreview>) -> pb::CatchUpPreview {
    let (mut total, mut by_step) = (pb::CatchUpPreview::default(), BTreeMap::new());
    for preview in previews {
        total.events += preview.events;
        total.undated_events += preview.undated_events;
        total.skipped_customers += preview.skipped_customers;
        for more in preview.messages {
            match by_step.entry((more.journey.clone(), more.step.clone(), more.channel.clone())) {
                Entry::Vacant(entry) => drop(entry.insert(more)),
                Entry::Occupied(entry) => add(entry.into_mut(), more),
            }
        }
    }
    pb::CatchUpPreview { messages: by_step.into_values().collect(), ..total }
}

fn add(known: &mut pb::OverdueMessages, more: pb::OverdueMessages) {
    known.send += more.send;
    known.drop += more.drop;
    known.defer += more.defer;
    let times = known.first_due_time.into_iter().chain(more.first_due_time);
    known.first_due_time = times.min_by_key(|time| (time.seconds, time.nanos));
    known.customer_ids.extend(more.customer_ids);
    known.customer_ids.truncate(OverdueMessages::CUSTOMERS_MAX);
}
