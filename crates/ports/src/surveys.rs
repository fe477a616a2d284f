//! The links with which customers answer a survey question.

use futures::future::BoxFuture;

use crate::preferences::PreferencesError;

/// Serves those who follow such a link. A link is the part of its URL that names the message and the answer.
pub trait Surveys: Send + Sync {
    /// The answer that a link stands for; `None` if this cluster did not make it. Records nothing.
    fn read(&self, link: &str) -> Option<u8>;

    /// Records the answer with a comment, which may be empty.
    fn answer(&self, link: String, comment: String) -> BoxFuture<'_, Result<Answered, PreferencesError>>;
}

/// What has become of an answer or a confirmation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answered {
    /// It is recorded.
    Recorded,
    /// The message already has an answer, which stays.
    Before,
    /// The message, or its customer, is no longer known.
    TooLate,
}
