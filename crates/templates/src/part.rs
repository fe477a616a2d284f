//! The parts of a message, each of which is a text in Liquid.

use std::fmt;

use baton_journey::template::Texts;

use crate::template::{BODY_BYTES_MAX, LINE_BYTES_MAX};

/// The most bytes of a parameter as it goes out: the 1,024 characters that providers allow a whole template, in any script.
const PARAMETER_BYTES_MAX: usize = 4 * 1024;

/// A part of a message. It prints as its field is named.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    From,
    ReplyTo,
    Subject,
    Text,
    Html,
    Mjml,
    /// Of the template that a provider holds, from 0.
    Parameter(usize),
}

impl Part {
    /// Every part that these texts may have.
    pub(crate) fn all(texts: &Texts) -> impl Iterator<Item = Self> {
        let parameters = (0..texts.held.as_ref().map_or(0, |held| held.parameters.len())).map(Self::Parameter);
        [Self::From, Self::ReplyTo, Self::Subject, Self::Text, Self::Html, Self::Mjml].into_iter().chain(parameters)
    }

    /// The parts of another template that can stand in this one: the first that it has does.
    pub(crate) fn shared(self) -> &'static [Self] {
        match self {
            Self::Html => &[Self::Html],
            Self::Mjml => &[Self::Mjml, Self::Html],
            _ => &[Self::Text],
        }
    }

    pub(crate) fn bytes_max(self) -> usize {
        match self {
            Self::From | Self::ReplyTo | Self::Subject => LINE_BYTES_MAX,
            Self::Text | Self::Html | Self::Mjml => BODY_BYTES_MAX,
            Self::Parameter(_) => PARAMETER_BYTES_MAX,
        }
    }

    pub(crate) fn is_mailbox(self) -> bool {
        matches!(self, Self::From | Self::ReplyTo)
    }

    /// Whether values are escaped in it.
    pub(crate) fn is_markup(self) -> bool {
        matches!(self, Self::Html | Self::Mjml)
    }

    /// Whether a message of that kind has it.
    pub(crate) fn is_in(self, is_mail: bool) -> bool {
        match self {
            Self::From | Self::ReplyTo | Self::Html | Self::Mjml => is_mail,
            Self::Subject | Self::Text => true,
            Self::Parameter(_) => !is_mail,
        }
    }

    /// As its author wrote it, if it is there.
    pub(crate) fn of(self, texts: &Texts) -> Option<&str> {
        match self {
            Self::From => texts.from.as_deref(),
            Self::ReplyTo => texts.reply_to.as_deref(),
            Self::Subject => texts.subject.as_deref(),
            Self::Text => Some(&texts.text),
            Self::Html => texts.html.as_deref(),
            Self::Mjml => texts.mjml.as_deref(),
            Self::Parameter(place) => texts.held.as_ref()?.parameters.get(place).map(String::as_str),
        }
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::From => "from",
            Self::ReplyTo => "reply_to",
            Self::Subject => "subject",
            Self::Text => "text",
            Self::Html => "html",
            Self::Mjml => "mjml",
            Self::Parameter(place) => return write!(f, "held.parameters[{place}]"),
        })
    }
}
