//! Records delivery reports: what happened to a message after it was sent.

use baton_customer::{CustomerCommand, HistoryRow, MessageReport, was_attempted};
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::printable::one_line;
use baton_model::profile::{Profile, Subscription};
use baton_model::send::{Category, MessageStatus, OutboundMessage, SendState};
use baton_model::suppression::SuppressionScope;
use baton_model::text_id::CustomerId;
use baton_model::tracking::{OpenedBy, ReportOrigin, StoredChoice, link_name};
use baton_ports::errors::QueryError;
use baton_rpc::request::{self, RequestError, invalid_field};
use baton_storage::records::inputs;
use baton_wire::message;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;

use super::{MessageService, parse_send_id};
use crate::not_found::no_message;

/// The provider's description is cut to this length.
const DETAIL_CHARS_MAX: usize = 200;

/// The most recipients in a report, which is more than any email has.
const RECIPIENTS_MAX: usize = 50;

/// How many of a customer's newest inputs are searched for a click. The repeat of an older click is stored again.
const CLICK_INPUTS_MAX: usize = 200;

/// A report about a sent message, such as a delivery, a bounce or a click.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutcomeReport {
    /// The customer that the message belongs to.
    pub customer: CustomerId,
    /// The id of the message.
    pub send: SendId,
    /// What happened to the message.
    pub status: MessageStatus,
    /// When it happened; `None` is now.
    pub at: Option<Timestamp>,
    /// The provider's description, for display.
    pub detail: String,
    /// Who caused it.
    pub origin: ReportOrigin,
}

impl OutcomeReport {
    /// Creates a report of something that has just happened, without details.
    pub fn new(customer: CustomerId, send: SendId, status: MessageStatus) -> Self {
        Self { customer, send, status, at: None, detail: String::new(), origin: ReportOrigin::default() }
    }

    /// Whether it is a bounce that only suggests a dead address.
    pub(super) fn is_suspected_bounce(&self) -> bool {
        self.status == MessageStatus::Bounced && self.origin.is_suspected
    }
}

impl MessageService {
    /// Records a report about a send that was attempted. Repeating a report changes nothing.
    pub(super) async fn report(&self, mut report: OutcomeReport) -> Result<(), QueryError> {
        report.origin.is_suspected &= self.system.format() >= DataFormat::SUSPECTED_BOUNCES;
        if self.system.format() < DataFormat::ORIGINS {
            report.origin.stored_choice = StoredChoice::before_format_11(&report.detail);
        }
        report.origin.stored_choice.take_if(|_| report.status != MessageStatus::Unsubscribed);
        let known = match self.customers.customer(&report.customer).await {
            Err(missing @ QueryError::NotFound { .. }) => return self.report_after_erasure(&report, missing).await,
            known => known?,
        };
        let Some(record) = known.sections().ledger.get(report.send) else {
            return self.report_after_erasure(&report, no_message(report.send)).await;
        };
        let Some(report) = self.without_copies(report, &record).await? else { return Ok(()) };
        let Some((report, by_machine)) = self.recognise_machine(report, &record).await? else { return Ok(()) };
        let OutcomeReport { customer, send, status, at, detail, .. } = report.clone();
        if status == MessageStatus::Accepted && matches!(record.state, SendState::Accepted { .. }) {
            return Ok(());
        }
        // Skip repeats: an email can be opened, and its unsubscribe link followed, any number of times, and each report
        // would be stored.
        let is_known = record.reached_at(status).is_some_and(|first| at.is_none_or(|at| first <= at));
        let aliases = known.sections().identity.aliases.iter().map(|alias| &alias.secondary);
        let link = link_name(&detail, &aliases.chain([known.id()]).collect::<Vec<_>>())
            .filter(|_| status == MessageStatus::Clicked);
        let is_known = match link.filter(|_| is_known) {
            Some(link) => {
                known.sections().enrolments.analytics.has_clicked(send, &link)
                    && self.has_click(&report, by_machine).await?
            }
            None => is_known,
        };
        // The customer may have subscribed again, or have left only one type of channel.
        let is_subscribed = match known.sections().profile.subscription(record.kind.topic.as_ref()) {
            Some(stated) => stated.value == Subscription::Subscribed && at.is_none_or(|at| stated.at <= at),
            None => record.kind.topic.is_some(),
        };
        let is_channel_choice = report.origin.stored_choice == Some(StoredChoice::Channel);
        let ends_subscription = status == MessageStatus::Unsubscribed && is_subscribed && !is_channel_choice;
        let is_known = is_known && !ends_subscription;
        let is_first_person =
            known.sections().ledger.sends().opened_by(&record) == Some(OpenedBy::Machine) && by_machine.is_none();
        let is_known = is_known && !(is_first_person && status != MessageStatus::Unsubscribed);
        if is_known && matches!(status, MessageStatus::Opened | MessageStatus::Clicked | MessageStatus::Unsubscribed) {
            // The first report may have failed after its decision.
            return self.list_own_opt_outs(&report).await;
        }
        let is_failure =
            matches!(status, MessageStatus::Undelivered | MessageStatus::Bounced | MessageStatus::Complained);
        let is_attempted = was_attempted(&record.state);
        let stops = self.delivery_stops(&record);
        let may_end_stop = status == MessageStatus::Delivered && !stops.is_empty();
        let provider = if is_failure || may_end_stop || !is_attempted {
            self.last_provider(&customer, record.clone()).await?
        } else {
            None
        };
        let attempted = is_attempted || provider.is_some();
        let mut is_suspected = report.is_suspected_bounce();
        if attempted {
            let profile = Profile::clone(known.sections().profile);
            is_suspected &=
                self.suppress_reported(&profile, &record, &report).await? != Some(SuppressionScope::Everything);
        }
        let at = at.unwrap_or_else(|| self.clock.now());
        let probed = self.probed_providers(&record, &stops);
        // After a merge, the attempts are in the history of the other id.
        let provider = provider.or_else(|| probed.first().cloned().filter(|_| is_failure)).unwrap_or_default();
        // After a switch has ended, a repeated report may be about a message that was lost before it began.
        let is_lost_probe =
            status == MessageStatus::Undelivered && probed.contains(&provider) && !(is_known && stops.is_empty());
        let spares_profile = is_suspected || is_channel_choice;
        let command =
            CustomerCommand::Report { send, status, at, detail, attempted, provider, spares_profile, by_machine };
        self.customers.execute(customer, command).await?;
        self.list_own_opt_outs(&report).await?;
        if is_lost_probe && record.kind.category != Category::Marketing {
            self.resend_probe(known, record).await?;
        }
        Ok(())
    }

    /// Returns the automatic kill switches that are on for the delivery of the message's journey.
    fn delivery_stops(&self, send: &OutboundMessage) -> Vec<KillSwitch> {
        let mut switches = self.system.kill_switches(self.clock.now());
        switches.retain(
            |it| matches!(&it.scope, KillSwitchScope::Delivery { journey, .. } if *journey == send.kind.journey),
        );
        switches
    }

    /// Returns the providers at which the message would have been a probe. Its report can arrive after the switch has
    /// ended, and it is then no longer known when that began.
    fn probed_providers(&self, send: &OutboundMessage, stops: &[KillSwitch]) -> Vec<String> {
        let Some(sent_at) = send.counted_at() else { return Vec::new() };
        let topology = self.system.topology();
        let on = stops.iter().filter(|stop| sent_at > stop.hold.since).map(|stop| &stop.scope);
        let ended = topology.kill_switches.cleared.iter().filter(|(_, at)| sent_at < **at).map(|(scope, _)| scope);
        let provider = |scope: &KillSwitchScope| match scope {
            KillSwitchScope::Delivery { journey, provider } if *journey == send.kind.journey => provider.clone(),
            _ => None,
        };
        on.chain(ended).filter_map(provider).collect()
    }

    /// Whether the customer's recent history has a click on exactly this URL. Statistics know only its masked name,
    /// which the links to different products can share.
    async fn has_click(&self, report: &OutcomeReport, by_machine: Option<MessageStatus>) -> Result<bool, QueryError> {
        let click = report.clone();
        let search = self.customers.read(&report.customer, move |records| {
            let is_same = |known: MessageReport<'_>| {
                (known.send, known.status, known.detail, known.by_machine)
                    == (click.send, click.status, &click.detail, by_machine)
            };
            let recent = inputs(records, &click.customer, u64::MAX, CLICK_INPUTS_MAX)?;
            Ok(recent.iter().filter_map(HistoryRow::report).any(is_same))
        });
        search.await
    }
}

pub(super) fn parse(request: pb::ReportOutcomeRequest, customer: CustomerId) -> Result<OutcomeReport, RequestError> {
    let stored_choice = match request.stored_choice() {
        pb::StoredChoice::Unspecified => None,
        pb::StoredChoice::Topic => Some(StoredChoice::Topic),
        pb::StoredChoice::Channel => Some(StoredChoice::Channel),
    };
    let pb::ReportOutcomeRequest {
        message_id, outcome, time, detail, recipients, user_agent, machine, suspected, ..
    } = request;
    if recipients.len() > RECIPIENTS_MAX {
        return Err(invalid_field("recipients", format!("has more than {RECIPIENTS_MAX} addresses")));
    }
    Ok(OutcomeReport {
        customer,
        send: parse_send_id(&message_id)?,
        status: parse_outcome(outcome)?,
        at: request::parse_optional_timestamp("time", time)?,
        detail: one_line(&detail, DETAIL_CHARS_MAX),
        origin: ReportOrigin { recipients, user_agent, is_machine: machine, is_suspected: suspected, stored_choice },
    })
}

fn parse_outcome(outcome: i32) -> Result<MessageStatus, RequestError> {
    match message::OUTCOMES.into_iter().find(|(known, _)| i32::from(*known) == outcome) {
        Some((_, status)) => Ok(status),
        None if outcome == 0 => {
            Err(invalid_field("outcome", "is required: expected a value such as MESSAGE_OUTCOME_DELIVERED"))
        }
        None => Err(invalid_field(
            "outcome",
            format!("{outcome} is not a value that this release supports: expected 1 to 9"),
        )),
    }
}
