//! The parts of a message, such as its subject and body. Each has its own Liquid source.

use baton_journey::template::TemplateContent;
use baton_journey::template::email::UtmDocument;

use crate::compiled_part::{BODY_BYTES_MAX, LINE_BYTES_MAX};

/// The most bytes of a parameter as it goes out: the 1,024 characters that providers allow a whole template, in any
/// script.
const PARAMETER_BYTES_MAX: usize = 4 * 1024;

/// The limit of common file systems, and of Amazon SES.
const FILE_NAME_BYTES_MAX: usize = 255;

/// A part of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MessagePart {
    From,
    ReplyTo,
    Subject,
    Text,
    Html,
    Mjml,
    /// One of the values of a provider-side template, by 0-based index.
    Parameter(usize),
    Cc(usize),
    Bcc(usize),
    Header(usize),
    FileUrl(usize),
    FileName(usize),
    Utm(usize),
}

impl MessagePart {
    /// Returns every part that this content may have.
    pub(crate) fn all(content: &TemplateContent) -> impl Iterator<Item = Self> {
        let parameters =
            (0..content.provider_template.as_ref().map_or(0, |hosted| hosted.values().count())).map(Self::Parameter);
        [Self::From, Self::ReplyTo, Self::Subject, Self::Text, Self::Html, Self::Mjml]
            .into_iter()
            .chain(parameters)
            .chain(Self::options(content))
    }

    /// The parts of an email that translations share.
    pub(crate) fn options(TemplateContent { email, .. }: &TemplateContent) -> impl Iterator<Item = Self> {
        let files = (0..email.attachments.len()).flat_map(|index| [Self::FileUrl(index), Self::FileName(index)]);
        let copies = (0..email.cc.len()).map(Self::Cc).chain((0..email.bcc.len()).map(Self::Bcc));
        let utm = (0..email.utm.as_ref().map_or(0, |_| UtmDocument::NAMES.len())).map(Self::Utm);
        copies.chain((0..email.headers.len()).map(Self::Header)).chain(files).chain(utm)
    }

    /// Whether a translation that lacks it uses the template's.
    pub(crate) fn is_inherited(self) -> bool {
        !matches!(self, Self::Subject | Self::Text | Self::Html | Self::Mjml | Self::Parameter(_))
    }

    /// Returns the parts of another template that `render` can insert into this part, in order of preference.
    pub(crate) fn includable_parts(self) -> &'static [Self] {
        match self {
            Self::Html => &[Self::Html],
            Self::Mjml => &[Self::Mjml, Self::Html],
            _ => &[Self::Text],
        }
    }

    pub(crate) fn bytes_max(self) -> usize {
        match self {
            Self::Text | Self::Html | Self::Mjml => BODY_BYTES_MAX,
            Self::Parameter(_) | Self::FileUrl(_) => PARAMETER_BYTES_MAX,
            Self::FileName(_) => FILE_NAME_BYTES_MAX,
            _ => LINE_BYTES_MAX,
        }
    }

    pub(crate) fn is_mailbox(self) -> bool {
        matches!(self, Self::From | Self::ReplyTo | Self::Cc(_) | Self::Bcc(_))
    }

    /// Whether values are escaped in it.
    pub(crate) fn is_markup(self) -> bool {
        matches!(self, Self::Html | Self::Mjml)
    }

    /// Whether the part belongs in an email or, if `is_email` is false, in any other message.
    pub(crate) fn is_in(self, is_email: bool) -> bool {
        match self {
            Self::Subject | Self::Text => true,
            Self::Parameter(_) => !is_email,
            _ => is_email,
        }
    }

    /// Returns the Liquid source of the part, if the content has it.
    pub(crate) fn source_in(self, content: &TemplateContent) -> Option<&str> {
        match self {
            Self::From => content.from.as_deref(),
            Self::ReplyTo => content.reply_to.as_deref(),
            Self::Subject => content.subject.as_deref(),
            Self::Text => (!content.derives_text).then_some(&content.text),
            Self::Html => content.html.as_deref(),
            Self::Mjml => content.mjml.as_deref(),
            Self::Parameter(index) => Some(content.provider_template.as_ref()?.values().nth(index)?.1),
            Self::Cc(index) => Some(content.email.cc.get(index)?),
            Self::Bcc(index) => Some(content.email.bcc.get(index)?),
            Self::Header(index) => Some(content.email.headers.values().nth(index)?),
            Self::FileUrl(index) => Some(&content.email.attachments.get(index)?.url),
            Self::FileName(index) => Some(&content.email.attachments.get(index)?.name),
            Self::Utm(index) => Some(content.email.utm.as_ref()?.values()[index]),
        }
    }

    /// The path of its field.
    pub(crate) fn field(self, content: &TemplateContent) -> String {
        match self {
            Self::From => "from".to_owned(),
            Self::ReplyTo => "reply_to".to_owned(),
            Self::Subject => "subject".to_owned(),
            Self::Text => "text".to_owned(),
            Self::Html => "html".to_owned(),
            Self::Mjml => "mjml".to_owned(),
            Self::Parameter(index) => {
                let value = content.provider_template.as_ref().and_then(|hosted| hosted.values().nth(index));
                value.map_or_else(|| "held".to_owned(), |(field, _)| field)
            }
            Self::Cc(index) => format!("cc[{index}]"),
            Self::Bcc(index) => format!("bcc[{index}]"),
            Self::Header(index) => {
                format!("headers.{}", content.email.headers.keys().nth(index).map_or("", String::as_str))
            }
            Self::FileUrl(index) => format!("attachments[{index}].url"),
            Self::FileName(index) => format!("attachments[{index}].name"),
            Self::Utm(index) => format!("utm.{}", UtmDocument::NAMES[index]),
        }
    }
}
