//! `baton message list`

use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;
use baton_wire::{instant, json};
use clap::builder::{StringValueParser, TypedValueParser};
use jiff::Timestamp;

use crate::display::{format_time, provider_response};
use crate::verbs::outline::unknown_journey;
use crate::verbs::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// The most characters of a provider's response in a row: enough for a code and its meaning.
const RESPONSE_CHARS_MAX: usize = 80;

/// The most characters of a render error: enough to identify the missing value.
const RENDER_ERROR_CHARS_MAX: usize = 300;

/// The most attempts of one message that are shown; `baton customer explain` shows more.
const ATTEMPTS_SHOWN_MAX: usize = 10;

/// List messages.
#[derive(Debug, clap::Args)]
pub struct ListMessagesArgs {
    #[command(flatten)]
    filter: MessageFilter,
    #[command(flatten)]
    limit: LimitArgs,
}

/// Selects messages.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct MessageFilter {
    /// Only messages to this customer
    #[arg(long, value_name = "ID")]
    customer: Option<String>,
    /// Only messages from this journey
    #[arg(long, value_name = "ID")]
    journey: Option<String>,
    /// Only messages on this channel
    #[arg(long, value_name = "ID")]
    channel: Option<String>,
    /// Only messages in this state, such as `failed`, or with this report, such as `bounced`
    #[arg(long, value_parser = StringValueParser::new().map(state_name))]
    pub(super) state: Option<String>,
    /// Only messages decided at or after this time, such as 2026-03-31T09:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<Timestamp>,
}

/// The statistics count accepted messages as `sent`, so that word selects them too.
fn state_name(word: String) -> String {
    if word == "sent" { "accepted".to_owned() } else { word }
}

impl MessageFilter {
    /// Whether an option has an empty value, as from a shell variable that is not set.
    pub(super) fn has_empty_value(&self) -> bool {
        [&self.customer, &self.journey, &self.channel, &self.state].into_iter().flatten().any(String::is_empty)
    }

    /// Reads pages until `is_enough` accepts the number of matching messages. Returns them, and whether there are no
    /// more.
    pub(super) async fn read(
        self,
        connection: &ClusterConnection,
        is_enough: impl Fn(usize) -> bool,
    ) -> Result<(Vec<pb::Message>, bool), CliError> {
        let request = pb::ListMessagesRequest {
            workspace: 0,
            customer_id: self.customer.unwrap_or_default(),
            journey: self.journey.unwrap_or_default(),
            channel: self.channel.unwrap_or_default(),
            state: self.state.unwrap_or_default(),
            page_size: PAGE_SIZE,
            page_token: String::new(),
        };
        let decided = |message: &pb::Message| message.decide_time.and_then(|time| instant::from_pb(time).ok());
        let mut messages = Vec::new();
        let mut pages = Pages::new(connection, request);
        while let Some(page) = pages.try_next().await? {
            messages.extend(page.messages.into_iter().filter(|message| decided(message) >= self.since));
            if is_enough(messages.len()) {
                return Ok((messages, page.next_page_token.is_empty()));
            }
        }
        Ok((messages, true))
    }

    /// Explains why nothing matched, if the journey does not exist.
    pub(super) async fn unknown_journey(&self, connection: &ClusterConnection) -> Option<String> {
        unknown_journey(connection, self.journey.as_deref()?).await
    }

    /// All messages to one customer.
    pub(super) fn for_customer(customer: String) -> Self {
        Self { customer: Some(customer), journey: None, channel: None, state: None, since: None }
    }

    /// The same filter for another state.
    pub(super) fn in_state(&self, state: &str) -> Self {
        Self { state: Some(state.to_owned()), ..self.clone() }
    }
}

impl ListMessagesArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let is_of_all = self.filter.customer.as_ref().is_none_or(String::is_empty);
        let is_enough = |found: usize| self.limit.is_reached_by(found);
        let (mut messages, is_complete) = self.filter.clone().read(connection, is_enough).await?;
        let unknown = if messages.is_empty() { self.filter.unknown_journey(connection).await } else { None };
        // Messages arrive by shard and customer, so a partial list may lack the newest ones and is left unsorted.
        if is_complete {
            newest_first(&mut messages);
        }
        let found = messages.len();
        self.limit.truncate_if_reached(&mut messages);
        newest_first(&mut messages);
        let is_truncated = !is_complete || messages.len() < found;
        let heading =
            ["ID", "CUSTOMER", "JOURNEY", "STEP", "CHANNEL", "STATE", "SINCE", "DECIDED", "REPORTED", "REASON"];
        let what = if is_of_all && !is_complete { "messages (by shard and customer)" } else { "messages" };
        let text =
            unknown.unwrap_or_else(|| table(heading, messages.iter().map(row)) + &self.limit.note(is_truncated, what));
        Ok(CommandOutput::new(list("messages", messages.iter().map(json::from_pb), is_truncated), text))
    }
}

fn newest_first(messages: &mut [pb::Message]) {
    let decided = |message: &pb::Message| message.decide_time.map(|time| (time.seconds, time.nanos));
    messages.sort_by(|one, other| (decided(other), &other.id).cmp(&(decided(one), &one.id)));
}

fn row(message: &pb::Message) -> [String; 10] {
    let pb::Message { id, customer_id, journey, step, channel, state, .. } = message.clone();
    let since = format_time(message.state_time);
    let decided = format_time(message.decide_time);
    [
        id,
        customer_id,
        journey,
        step,
        channel,
        state,
        since,
        decided,
        main_report(message).to_owned(),
        format_reason(message),
    ]
}

/// The most significant report about the message, if it has any.
fn main_report(message: &pb::Message) -> &'static str {
    let reports = [
        (message.complaint_time, "complained"),
        (message.bounce_time, "bounced"),
        (message.unsubscribe_time, "unsubscribed"),
        (message.reply_time, "replied"),
        (message.click_time, "clicked"),
        (message.open_time, "opened"),
        (message.deliver_time, "delivered"),
        (message.undeliver_time, "undelivered"),
    ];
    reports.into_iter().find_map(|(at, word)| at.map(|_| word)).unwrap_or_default()
}

/// Explains a message's state by a check or the last provider response, followed by the earlier attempts, newest first.
fn format_reason(message: &pb::Message) -> String {
    let pb::Message { state, state_time, detail, attempts, .. } = message;
    let is_by_attempt = ["accepted", "failed", "unknown", "dead", "render_error"].contains(&state.as_str());
    let chars_max = if state == "render_error" { RENDER_ERROR_CHARS_MAX } else { RESPONSE_CHARS_MAX };
    let mut lines = Vec::new();
    if !is_by_attempt {
        // Show the reason why the message waits.
        lines.push(message.refused_by.clone());
    } else if attempts.is_empty() {
        lines.push(one_line(detail, chars_max));
    }
    lines.extend(attempts.iter().rev().take(ATTEMPTS_SHOWN_MAX).map(|attempt| {
        let response = provider_response(attempt, chars_max);
        if is_by_attempt && attempt.time == *state_time {
            response
        } else {
            format!("{} {response}", format_time(attempt.time))
        }
    }));
    if let Some(more @ 1..) = attempts.len().checked_sub(ATTEMPTS_SHOWN_MAX) {
        lines.push(format!("and {more} earlier: see `baton customer explain`"));
    }
    if !message.retried_as.is_empty() {
        lines.push(format!("retried as {}", message.retried_as));
    }
    lines.retain(|line| !line.is_empty());
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    //! Tests how a message is shown as a table row.

    use baton_wire::pb::google;

    use super::*;

    fn time(seconds: i64) -> google::Timestamp {
        google::Timestamp { seconds, nanos: 0 }
    }

    fn relay_attempt(seconds: i64, outcome: &str, answer: &str) -> pb::Attempt {
        let provider = "relay".to_owned();
        let outcome = outcome.to_owned();
        let answer = answer.to_owned();
        pb::Attempt { time: Some(time(seconds)), provider, outcome, answer, times: 1 }
    }

    #[test]
    fn a_refusal_is_named_as_its_policy_names_it() {
        let message = pb::Message {
            state: "deferred".to_owned(),
            reason: "suppress_while".to_owned(),
            refused_by: "require_before".to_owned(),
            ..Default::default()
        };
        assert_eq!(format_reason(&message), "require_before");
    }

    #[test]
    fn reason_shows_the_refusing_check_or_the_provider_responses() {
        let check = |state: &str, attempts: Vec<pb::Attempt>, expected: &str| {
            let message = pb::Message {
                state: state.to_owned(),
                state_time: Some(time(9)),
                reason: "render".to_owned(),
                refused_by: "render".to_owned(),
                detail: "`customer.name` has no value for customer `ana`".to_owned(),
                attempts,
                ..Default::default()
            };
            assert_eq!(row(&message)[9], expected);
        };
        check("render_error", vec![], "`customer.name` has no value for customer `ana`");
        check("deferred", vec![], "render");
        check("failed", vec![relay_attempt(9, "failed", "550 5.1.1 no such user")], "relay: 550 5.1.1 no such user");
        check("dead", vec![relay_attempt(9, "exhausted", &"x".repeat(500))], &format!("relay: {}…", "x".repeat(72)));
        let greylisted = || relay_attempt(0, "retry", "451 4.7.1 \u{1b}[2Jlater\n");
        check(
            "accepted",
            vec![greylisted(), relay_attempt(9, "accepted", "250 2.0.0 queued as 4F1")],
            "relay: 250 2.0.0 queued as 4F1\n1970-01-01T00:00:00Z relay: 451 4.7.1 [2Jlater",
        );
        check("attempting", vec![greylisted()], "render\n1970-01-01T00:00:00Z relay: 451 4.7.1 [2Jlater");
        let mut many = vec!["1970-01-01T00:00:00Z relay: 451 4.7.1 [2Jlater"; ATTEMPTS_SHOWN_MAX];
        many.push("and 70 earlier: see `baton customer explain`");
        check("dead", vec![greylisted(); 80], &many.join("\n"));
    }
}
