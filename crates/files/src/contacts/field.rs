//! What a column of a contact file can mean, and what a status can be.

use std::fmt;
use std::str::FromStr;

use baton_model::suppression::SuppressionCause;

use crate::names::field_for;

/// The meaning of a column.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(try_from = "String")]
pub enum ContactField {
    /// The email address.
    Email,
    /// The phone number, in a list without email addresses.
    Phone,
    /// The id under which services send the customer's events.
    CustomerId,
    /// A [`Status`], or a list of them. "Yes" means subscribed.
    Status,
    /// The same, but "yes" means unsubscribed.
    Unsubscribed,
    /// Whether the contact accepts marketing by SMS.
    SmsStatus,
    /// The same, but "yes" means that they do not.
    SmsUnsubscribed,
    /// Whether the contact accepts marketing on channels of the type `whatsapp`.
    WhatsappStatus,
    /// Whether the contact gets the topic with this id. The id `*` stands for all, and takes only a "no".
    Topic(String),
    /// Free text, which counts only if it names an opt-out.
    Reason,
    /// When the contact agreed.
    ConsentTime,
    /// When the status was set, whichever it is.
    StatusTime,
    /// When the contact unsubscribed. A value means that they did.
    UnsubscribeTime,
    /// When the address bounced. A value means that it did.
    BounceTime,
    /// When the traits were last changed.
    UpdateTime,
    /// A list, for the trait `tags`.
    Tags,
    /// A JSON object of traits.
    Attributes,
    /// The trait with this name.
    Trait(String),
    /// The column is not imported.
    Ignore,
}

impl ContactField {
    /// All but traits and topics, each with its name and its label.
    pub const NAMED: [(Self, &str, &str); 17] = [
        (Self::Email, "email", "Email address"),
        (Self::Phone, "phone", "Phone number, in a list for SMS"),
        (Self::CustomerId, "customer_id", "Customer id"),
        (Self::Status, "status", "Subscription status"),
        (Self::Unsubscribed, "unsubscribed", "Unsubscribed, if yes"),
        (Self::SmsStatus, "sms_status", "Accepts SMS"),
        (Self::SmsUnsubscribed, "sms_unsubscribed", "No SMS, if yes"),
        (Self::WhatsappStatus, "whatsapp_status", "Accepts WhatsApp"),
        (Self::Reason, "reason", "Reason for an opt-out"),
        (Self::ConsentTime, "consent_time", "Date of consent"),
        (Self::StatusTime, "status_time", "Date of the status"),
        (Self::UnsubscribeTime, "unsubscribe_time", "Unsubscribed on"),
        (Self::BounceTime, "bounce_time", "Bounced on"),
        (Self::UpdateTime, "update_time", "Date of the last change"),
        (Self::Tags, "tags", "Tags"),
        (Self::Attributes, "attributes", "Several traits, as JSON"),
        (Self::Ignore, "ignore", "Leave out"),
    ];

    /// The trait that is named like a column: `Favourite Tea` is `favourite_tea`.
    pub fn trait_for(column: &str) -> Self {
        Some(field_for(column)).filter(|name| !name.is_empty()).map_or(Self::Ignore, Self::Trait)
    }

    pub(super) fn is_permission(&self) -> bool {
        matches!(self, Self::Status | Self::Unsubscribed | Self::UnsubscribeTime | Self::BounceTime)
    }

    pub(super) fn is_time(&self) -> bool {
        matches!(
            self,
            Self::ConsentTime | Self::StatusTime | Self::UnsubscribeTime | Self::BounceTime | Self::UpdateTime
        )
    }
}

impl TryFrom<String> for ContactField {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        if let Some(name) = name.strip_prefix("traits.").filter(|name| !name.is_empty()) {
            return Ok(Self::Trait(name.to_owned()));
        }
        if let Some(id) = name.strip_prefix("topic.").filter(|id| !id.is_empty()) {
            return Ok(Self::Topic(id.to_owned()));
        }
        let known = Self::NAMED.into_iter().find(|row| row.1 == name).map(|row| row.0);
        known.ok_or_else(|| {
            format!(
                "unknown field `{name}`: expected `traits.{name}`, `topic.ID`, or one of {}",
                Self::NAMED.map(|row| row.1).join(", ")
            )
        })
    }
}

impl fmt::Display for ContactField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Trait(name) => write!(f, "traits.{name}"),
            Self::Topic(id) => write!(f, "topic.{id}"),
            _ => f.write_str(Self::NAMED.iter().find(|row| row.0 == *self).map_or("", |row| row.1)),
        }
    }
}

/// What a file says about a contact. Of several statuses, the greatest applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ContactStatus {
    /// They agreed to marketing.
    Subscribed,
    /// They neither agreed nor opted out.
    NotSubscribed,
    /// They opted out of marketing.
    Unsubscribed,
    /// They reported a message as spam.
    Complained,
    /// The address does not exist.
    Bounced,
}

impl ContactStatus {
    /// All statuses.
    pub const ALL: [Self; 5] =
        [Self::Subscribed, Self::NotSubscribed, Self::Unsubscribed, Self::Complained, Self::Bounced];

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Subscribed => "subscribed",
            Self::NotSubscribed => "not-subscribed",
            Self::Unsubscribed => "unsubscribed",
            Self::Complained => "complained",
            Self::Bounced => "bounced",
        }
    }

    /// Its cause on the suppression list, if it is an opt-out.
    pub fn cause(self) -> Option<SuppressionCause> {
        match self {
            Self::Subscribed | Self::NotSubscribed => None,
            Self::Unsubscribed => Some(SuppressionCause::Unsubscribe),
            Self::Complained => Some(SuppressionCause::Complaint),
            Self::Bounced => Some(SuppressionCause::Bounce),
        }
    }
}

/// A name is not that of a [`ContactStatus`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown status `{name}`: expected one of {}", ContactStatus::ALL.map(ContactStatus::name).join(", "))]
pub struct UnknownStatus {
    name: String,
}

impl FromStr for ContactStatus {
    type Err = UnknownStatus;

    fn from_str(name: &str) -> Result<Self, UnknownStatus> {
        let known = Self::ALL.into_iter().find(|status| status.name() == name);
        known.ok_or_else(|| UnknownStatus { name: name.to_owned() })
    }
}
