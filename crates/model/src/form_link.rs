//! The links of a message that lead to a form on the HTTP port that is open to the internet.

/// What the form behind a link records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FormLink {
    /// This answer to the message's survey.
    Answer(u8),
    /// The consent that the message asks to confirm.
    Confirmation,
}
