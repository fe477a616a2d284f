//! The links of a message that lead to a page about it on the HTTP port that is open to the internet.

/// A hidden input of the sign-up form, which only programs fill in.
pub const SIGN_UP_HONEYPOT: &str = "leave_empty";

/// What the page behind a link records or shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FormLink {
    /// This answer to the message's survey.
    Answer(u8),
    /// The consent that the message asks to confirm.
    Confirmation,
    /// The email itself.
    BrowserView,
}
