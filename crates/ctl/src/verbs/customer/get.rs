//! `baton customer get`

use baton_model::plural::counted;
use baton_model::redaction::Pseudonym;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::Value;

use super::staleness::{self, StaleArgs};
use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Show a customer.
#[derive(Debug, clap::Args)]
pub struct GetCustomerArgs {
    /// ID of the customer
    customer_id: String,
    #[command(flatten)]
    staleness: StaleArgs,
}

impl GetCustomerArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::GetCustomerRequest {
            workspace: 0,
            customer_id: self.customer_id,
            stale: self.staleness.stale,
            overview: false,
        };
        let customer = connection
            .client()
            .ask_about(&request.customer_id.clone(), request, async |node, request| node.customers().get(request).await)
            .await?;
        let shown = json::from_pb(&customer);
        let text = text(&customer, &shown["traits"]) + &staleness::note(customer.staleness.as_ref());
        Ok(CommandOutput::new(shown, text))
    }
}

/// Returns rows for the unrecognised time zones that were skipped, and then for the zone in effect with its source.
fn time_zones(customer: &pb::Customer) -> Vec<[String; 3]> {
    let known = customer.time_zones.iter().position(|stated| !stated.zone.is_empty());
    let unknown = &customer.time_zones[..known.unwrap_or(customer.time_zones.len())];
    let counts = known.map_or(&customer.fallback_zone, |known| &customer.time_zones[known].zone);
    let unknown = unknown.iter().map(|pb::StatedZone { source, text, .. }| {
        let value =
            format!("{source} is `{text}`, so {counts} is used instead; expected an IANA name such as `Europe/Berlin`");
        ["time zone".to_owned(), "unknown".to_owned(), value]
    });
    let known = known.map(|known| &customer.time_zones[known]).map(|pb::StatedZone { source, text, zone }| {
        let value = if text == zone { source.clone() } else { format!("{source}: {text}") };
        ["time zone".to_owned(), zone.clone(), value]
    });
    unknown.chain(known).collect()
}

/// The customer's own id and their aliases, if they have any.
fn ids(customer: &pb::Customer) -> Vec<[String; 3]> {
    let aliases = customer.aliases.iter().map(|pb::Alias { customer_id, time, by, reason, in_progress }| {
        let state = if *in_progress { "being merged since" } else { "merged at" };
        let cause = if by.is_empty() { "an event".to_owned() } else { format!("{by}: {reason}") };
        ["alias".to_owned(), customer_id.clone(), format!("{state} {} by {cause}", format_time(*time))]
    });
    let own = ["id".to_owned(), customer.customer_id.clone(), String::new()];
    (!customer.aliases.is_empty()).then_some(own).into_iter().chain(aliases).collect()
}

pub(super) fn text(customer: &pb::Customer, traits: &Value) -> String {
    let mut facts = ids(customer);
    for (name, value) in traits.as_object().into_iter().flatten() {
        facts.push(["trait".to_owned(), name.clone(), value.to_string()]);
    }
    facts.extend(time_zones(customer));
    for pb::Device { token, r#type, seen_time } in &customer.devices {
        facts.push(["device".to_owned(), r#type.clone(), format!("{token} last seen {}", format_time(*seen_time))]);
    }
    let statements =
        [("consent", &customer.consents), ("topic", &customer.subscriptions), ("suppressed", &customer.suppressed)];
    for (kind, statements) in statements {
        for fact in statements {
            let value = format!("{} since {} by {}", fact.value, format_time(fact.time), fact.source);
            facts.push([kind.to_owned(), fact.subject.clone(), value]);
        }
    }
    for ticket in &customer.tickets {
        let value = format!("{} since {}", ticket.severity, format_time(ticket.open_time));
        facts.push(["open ticket".to_owned(), ticket.ticket_id.clone(), value]);
    }
    for segment in &customer.segments {
        facts.push(["segment".to_owned(), segment.segment.clone(), format!("since {}", format_time(segment.since))]);
    }
    for enrolment in &customer.enrolments {
        let next =
            enrolment.deadline.map_or_default(|deadline| format!(", continues at {}", format_time(Some(deadline))));
        let next = if enrolment.queued { ", waiting for a place" } else { &next };
        let value = format!("at {} since {}{next}", enrolment.step, format_time(enrolment.step_time));
        facts.push(["journey".to_owned(), enrolment.journey.clone(), value]);
    }
    for message in &customer.pending_messages {
        let value = format!(
            "{} {} of journey {}: {} {}",
            message.channel, message.step, message.journey, message.state, message.refused_by
        );
        facts.push(["pending".to_owned(), message.id.clone(), value.trim_end().to_owned()]);
    }
    if let Some(pause) = &customer.pause {
        facts.push(["paused".to_owned(), format!("by {}", pause.by), pause.reason.clone()]);
    }
    if let Some(parking) = &customer.parking {
        let pb::Parking { since, definitions_version, stored_events, .. } = parking;
        let waiting =
            if *stored_events > 0 { format!("; {} waiting", counted(stored_events, "event")) } else { String::new() };
        let why =
            format!("since {}: processing failed under version {definitions_version}{waiting}", format_time(*since));
        facts.push(["parked".to_owned(), parking.dead_letter.clone(), why]);
    }
    if customer.next_deadline.is_some() {
        facts.push(["next timer".to_owned(), format_time(customer.next_deadline), String::new()]);
    }
    facts.push([
        "pseudonym".to_owned(),
        "in logs".to_owned(),
        Pseudonym::of(customer.customer_id.as_str()).to_string(),
    ]);
    table(["TYPE", "NAME", "VALUE"], facts)
}
