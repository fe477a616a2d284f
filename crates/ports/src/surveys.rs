//! The links with which customers answer a survey question.

use futures::future::BoxFuture;

use crate::preferences::PreferencesError;

/// Serves survey links. Each `link` is the token from the URL, which identifies the message and the chosen answer.
pub trait SurveyService: Send + Sync {
    /// Returns the answer that a link encodes, or `None` if this cluster did not issue it. Records nothing.
    fn read(&self, link: &str) -> Option<u8>;

    /// Records the answer with a comment, which may be empty.
    fn answer(&self, link: String, comment: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>>;
}

/// The outcome of submitting a survey answer or a consent confirmation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SubmissionOutcome {
    /// The submission was recorded.
    Recorded,
    /// The message already has an answer, which stays.
    AlreadyRecorded,
    /// The message, or its customer, is no longer known.
    TooLate,
}
