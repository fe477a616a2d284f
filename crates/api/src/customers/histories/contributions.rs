//! The dataset `contributions`: what a customer's retained conversions add to goals, attribution and experiments. The
//! rows come from the functions that the statistics are counted with.

use baton_customer::{
    AttributionModel, Conversion, ConversionShare, Customer, ExperimentCohort, Participant, ParticipantOwner,
};
use baton_model::decision::EnrolmentRef;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::string_or_empty;

/// Returns all rows of a customer. If they `had_rows` and have none now, one of the kind `none` replaces those.
pub(super) fn rows(customer: &Customer, had_rows: bool) -> Vec<Value> {
    let enrolments = customer.sections().enrolments;
    let conversions = enrolments.analytics.conversions.conversions.iter().flat_map(|it| of_conversion(customer, it));
    let mut rows: Vec<_> =
        conversions.chain(enrolments.experiments.participants.iter().flat_map(of_participant)).collect();
    if rows.is_empty() && had_rows {
        rows.push(row("none", Timestamp::UNIX_EPOCH, 0.0, 0.0));
    }
    rows
}

fn of_conversion(customer: &Customer, conversion: &Conversion) -> Vec<Value> {
    let at = conversion.event.at;
    let of_share = |share| match share {
        ConversionShare::Goal { enrolled, is_first, value } => {
            Some(for_enrolment(row("goal", at, u8::from(is_first).into(), value), enrolled))
        }
        ConversionShare::Credit { send, model, count, value } => {
            let send = customer.sections().ledger.get(send)?;
            let kind = match model {
                AttributionModel::FirstTouch => "first_touch",
                AttributionModel::LastTouch => "last_touch",
                AttributionModel::EqualShares => "equal_shares",
            };
            let journey = send.kind.journey.clone();
            let version = send.kind.version;
            let mut row = row(kind, at, AttributionModel::conversions(count), value);
            row["message_id"] = send.id.to_string().into();
            Some(for_enrolment(row, &EnrolmentRef { enrolment: send.enrolment, journey, version }))
        }
        ConversionShare::Unvalued(..) => None,
    };
    conversion.shares().into_iter().filter_map(of_share).collect()
}

fn of_participant(participant: &Participant) -> impl Iterator<Item = Value> {
    let standing = participant.standing();
    let first = row("first_window", participant.until, u8::from(standing.converted).into(), standing.total);
    let continuous = participant.continuous_total().map(|total| row("continuous", participant.since, 0.0, total));
    [first].into_iter().chain(continuous).map(|mut row| {
        let ExperimentCohort { design, version, fit, group, is_returning } = &participant.cohort;
        let (column, owner) = match &participant.owner {
            ParticipantOwner::Journey(journey) => ("journey", journey.as_str()),
            ParticipantOwner::Policy(policy) => ("policy", policy.as_str()),
        };
        let returning = if *is_returning { "returning" } else { "" };
        let cohort = format!("{version}/{}/{}/{returning}", string_or_empty(*fit), string_or_empty(group.as_ref()));
        row[column] = owner.into();
        row["journey_version"] = participant.version.0.into();
        row["enrolment_id"] = string_or_empty(participant.enrolment).into();
        row["design"] = format!("{design:016x}").into();
        row["cohort"] = cohort.trim_end_matches('/').into();
        row["arm"] = participant.arm.as_str().into();
        row
    })
}

fn for_enrolment(mut row: Value, EnrolmentRef { enrolment, journey, version }: &EnrolmentRef) -> Value {
    row["journey"] = journey.as_str().into();
    row["journey_version"] = version.0.into();
    row["enrolment_id"] = enrolment.to_string().into();
    row
}

fn row(kind: &str, at: Timestamp, conversions: f64, value: f64) -> Value {
    json!({
        "kind": kind,
        "occurred_at": format!("{at:.3}"),
        "conversions": conversions,
        "value": value,
        "journey": "",
        "journey_version": 0,
        "enrolment_id": "",
        "message_id": "",
        "policy": "",
        "design": "",
        "cohort": "",
        "arm": "",
    })
}
