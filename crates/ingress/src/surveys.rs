//! Answers to surveys, by link or in a reply. Each becomes an event whose id names the message, so only the first one
//! counts.

use std::sync::Arc;
use std::time::Duration;

use baton_api::internal_client::{InternalCallError, InternalClient, SentMessage};
use baton_control::definitions::DefinitionStore;
use baton_delivery::links::MessageLinks;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::survey::{SURVEY_ANSWERED, SurveyQuestion, answer_id};
use baton_model::text_id::{CustomerId, MessageId};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::preferences::PreferencesError;
use baton_ports::surveys::{SubmissionOutcome, SurveyService};
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::retries::{ingest_with_retries, retry};

/// How much of a comment is kept.
const COMMENT_BYTES_MAX: usize = 8_000;

/// How long a customer is asked to wait before retrying.
const CLIENT_RETRY_AFTER: Duration = Duration::from_secs(10);

/// The survey pages of a node.
pub struct SurveyAnswers {
    /// Reads the links in messages.
    pub links: MessageLinks,
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// Calls the API, which routes to the leader.
    pub calls: InternalClient,
}

impl SurveyService for SurveyAnswers {
    fn read(&self, link: &str) -> Option<u8> {
        self.links.open_survey_link(link).map(|(.., answer)| answer)
    }

    fn answer(&self, link: String, comment: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>> {
        let answer = async move {
            let (customer, send, answer) = self.links.open_survey_link(&link).ok_or(PreferencesError::InvalidLink)?;
            let taken = async {
                let message = retry(|| self.calls.sent_message(&customer, send)).await?;
                let Some(message) = &message else { return Ok(SubmissionOutcome::TooLate) };
                let Some(question) = question_of(&self.definitions, message).await? else {
                    return Ok(SubmissionOutcome::TooLate);
                };
                record(&self.calls, &customer, message, &question, answer, comment.trim(), None).await
            };
            taken.await.map_err(|InternalCallError { reason }| PreferencesError::Unavailable {
                reason,
                after: CLIENT_RETRY_AFTER,
            })
        };
        answer.boxed()
    }
}

/// Takes a reply to a message as an answer, if the message asks a question and the reply answers it. Call this before
/// the reply is stored. A provider's retry can then complete it, while a reply that is stored already cannot answer a
/// later question. Returns whether the reply is nothing but that answer.
pub(crate) async fn record_reply(
    definitions: &DefinitionStore,
    calls: &InternalClient,
    customer: &CustomerId,
    message: &SentMessage,
    reply: &Event,
) -> Result<bool, InternalCallError> {
    let id = &reply.message_id;
    let reply = reply.properties.text("text").unwrap_or_default();
    if reply.trim_start().starts_with(|first: char| first.is_ascii_digit())
        && let Some(question) = question_of(definitions, message).await?
        && let Some((answer, comment)) = question.parse_answer(reply)
    {
        record(calls, customer, message, &question, answer, comment, Some(id.clone())).await?;
        return Ok(!reply.contains(char::is_alphabetic));
    }
    Ok(false)
}

async fn question_of(
    definitions: &DefinitionStore,
    message: &SentMessage,
) -> Result<Option<SurveyQuestion>, InternalCallError> {
    let SentMessage { version, journey, step, .. } = message.clone();
    let found = definitions.run_blocking(move |library, _| {
        Ok(library.message_step(version, &journey, &step).and_then(|it| it.question.clone()))
    });
    found.await.map_err(|error| InternalCallError { reason: error.to_string() })
}

async fn record(
    calls: &InternalClient,
    customer: &CustomerId,
    message: &SentMessage,
    question: &SurveyQuestion,
    answer: u8,
    comment: &str,
    reply: Option<MessageId>,
) -> Result<SubmissionOutcome, InternalCallError> {
    let texts = [
        ("question", question.question.as_str()),
        ("comment", &comment[..comment.floor_char_boundary(COMMENT_BYTES_MAX)]),
        ("journey", message.journey.as_str()),
        ("step", message.step.as_str()),
        ("channel", message.channel.as_str()),
        ("message_id", &message.id.to_string()),
    ]
    .map(|(name, text)| (name.to_owned(), Value::from(text)));
    let event = Event {
        message_id: answer_id(message.id),
        former_message_id: reply,
        origin: Some(EventOrigin::SurveyAnswer),
        kind: EventKind::Track,
        name: SURVEY_ANSWERED.parse().expect("the event name is a valid constant"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: texts.into_iter().chain([("answer".to_owned(), Value::Int(answer.into()))]).collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    };
    match ingest_with_retries(calls, &[&IngestEvent { customer: customer.clone(), event }]).await.pop() {
        Some(EventOutcome::Accepted(_)) => Ok(SubmissionOutcome::Recorded),
        Some(EventOutcome::Duplicate(_)) => Ok(SubmissionOutcome::AlreadyRecorded),
        Some(EventOutcome::Rejected { .. }) => Ok(SubmissionOutcome::TooLate),
        _ => Err(InternalCallError { reason: "an answer to a survey has not been accepted yet".to_owned() }),
    }
}
