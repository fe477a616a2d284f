//! The scenario lines for a support agent's actions: ending a journey, and sending a message again.

use anyhow::{Context, Result, anyhow, bail};
use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::send::OutboundMessage;
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};

use super::line::ScenarioLine;
use super::shard::{ScenarioShard, sends_of};

/// Parses `resend STEP REASON`, for the step's newest message. `request=2` distinguishes a new request from a
/// duplicate.
pub(super) fn resend(shard: &ScenarioShard, line: &ScenarioLine) -> Result<CustomerCommand> {
    let (step, reason) = line.words.split_first().context("write `resend bill it never came`: a step, and why")?;
    let sends = sends_of(&shard.customer, step);
    let send = sends.iter().find(|send| !shard.customer.sections().ledger.is_resend(send.id));
    let send = send.with_context(|| format!("step `{step}` sent nothing"))?;
    let enrolment_data = shard.enrolment_data(send).map_err(|error| anyhow!(error))?;
    let new_send = send.id.for_resend(line.named.get("request").map_or("1", String::as_str));
    Ok(CustomerCommand::Resend {
        send: send.id,
        new_send,
        enrolment_data,
        by: Owner::new("operator")?,
        reason: reason.join(" "),
    })
}

/// Parses `retry STEP`, for the step's newest message or its last retry.
pub(super) fn retry(shard: &ScenarioShard, line: &ScenarioLine) -> Result<CustomerCommand> {
    let step = line.words.first().context("write `retry bill`: a step")?;
    let sends = sends_of(&shard.customer, step);
    let ledger = shard.customer.sections().ledger;
    let is_meant =
        |send: &&OutboundMessage| line.words.get(1).is_none_or(|channel| send.kind.channel.as_str() == channel);
    let first = sends.iter().filter(is_meant).find(|send| !ledger.is_resend_or_retry(send.id));
    let first = first.with_context(|| format!("step `{step}` sent nothing"))?;
    let send = ledger.last_retry(first.id).unwrap_or_else(|| first.clone());
    let enrolment_data = shard.enrolment_data(&send).map_err(|error| anyhow!(error))?;
    let by = Owner::new("operator")?;
    Ok(CustomerCommand::Resend { send: send.id, new_send: send.id.retry(), enrolment_data, by, reason: String::new() })
}

/// Parses `end JOURNEY REASON`. `key=…` selects one of several enrolments.
pub(super) fn end(line: &ScenarioLine) -> Result<CustomerCommand> {
    let (journey, reason) = line.words.split_first().context("write `end receipt was a test`: a journey, and why")?;
    let key = line.named.get("key").map(|key| CorrelationKey::new(key)).transpose()?;
    Ok(CustomerCommand::EndJourney {
        journey: JourneyId::new(journey)?,
        key,
        by: Owner::new("operator")?,
        reason: reason.join(" "),
    })
}

/// Checks that the line expects any refusal of its command, as in `report opened bill refused="never sent"`.
pub(super) fn check_refusal(line: &ScenarioLine, response: &CommandResponse) -> Result<()> {
    let expected = line.named.get("refused").filter(|_| ["report", "resend", "retry"].contains(&line.verb.as_str()));
    match (response, expected) {
        (CommandResponse::Refused(why), Some(expected)) if why.contains(expected) => Ok(()),
        (CommandResponse::Refused(why), _) => bail!("it is refused: {why}"),
        (_, Some(expected)) => bail!("it is not refused: {expected}"),
        (_, None) => Ok(()),
    }
}
