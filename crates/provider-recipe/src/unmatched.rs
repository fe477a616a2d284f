//! The reasons why something that arrives from a provider has no effect.

/// Why an item of a webhook, or an email in a mailbox, has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnmatchedReason {
    /// The whole request was refused.
    Refused,
    /// The recipe has no rule for it.
    NoRule,
    /// It is not an email, or has no sender.
    Unreadable,
    /// A report has no valid reference.
    NoReference,
    /// A report's message is unknown.
    UnknownMessage,
    /// A report names none of its message's recipients.
    OtherRecipient,
    /// A reply has no sender address.
    NoSender,
    /// The text of a reply could not be fetched.
    NoText,
    /// Too many customers have the sender's address.
    SharedAddress,
    /// A program wrote it from an unknown address.
    AutomaticSender,
    /// It is the copy of an email that Baton sent, or comes from the provider's own address.
    OwnSender,
    /// An unknown sender's email is old, so the sender may be a customer who has since been erased.
    MovedEmail,
    /// Too many unknown senders have written.
    SenderLimit,
    /// The reply's event was rejected.
    Rejected,
}

impl UnmatchedReason {
    /// Returns its code in the API and the metrics.
    pub fn code(self) -> &'static str {
        self.texts().0
    }

    /// Describes the items that have this reason, and what to do about them.
    pub fn description(self) -> &'static str {
        self.texts().1
    }

    /// Returns how many recent items make health warn. It never warns of those that are ordinary, or that a stranger
    /// can cause without the provider.
    pub fn warning_threshold(self) -> Option<u64> {
        match self {
            Self::Refused | Self::NoRule | Self::UnknownMessage | Self::AutomaticSender | Self::OwnSender => None,
            // A mailbox that people use too gets a few bounces of their own emails.
            Self::NoReference | Self::OtherRecipient | Self::Unreadable => Some(10),
            Self::NoSender
            | Self::NoText
            | Self::SharedAddress
            | Self::SenderLimit
            | Self::MovedEmail
            | Self::Rejected => Some(1),
        }
    }

    fn texts(self) -> (&'static str, &'static str) {
        match self {
            Self::Refused => ("refused", "requests with a wrong password, signature or body"),
            Self::NoRule => ("no_rule", "items that are neither a known report nor a reply, such as a reaction"),
            Self::Unreadable => ("unreadable", "emails that cannot be read, or have no sender"),
            Self::NoReference => (
                "no_reference",
                "bounces or complaints without a valid reference; if the relay replaces the Message-ID, set \
                 `return_path`",
            ),
            Self::UnknownMessage => ("unknown_message", "reports about a message that this cluster does not have"),
            Self::OtherRecipient => ("other_recipient", "reports about an address to which their message was not sent"),
            Self::NoSender => ("no_sender", "replies without a sender address, which may be opt-outs"),
            Self::NoText => {
                ("no_text", "replies whose text the provider did not return; allow its API key to read received emails")
            }
            Self::SharedAddress => ("shared_address", "replies from an address that too many customers have"),
            Self::AutomaticSender => ("automatic_sender", "automatic emails from an address that no customer has"),
            Self::SenderLimit => (
                "sender_limit",
                "messages from unknown senders beyond the hourly limit; read them in the mailbox or at the provider",
            ),
            Self::OwnSender => ("own_sender", "emails from the provider's own address, without another `Reply-To`"),
            Self::MovedEmail => (
                "moved_email",
                "earlier emails from unknown senders that were moved into the folder; answer them there",
            ),
            Self::Rejected => ("rejected", "replies whose event was rejected, as it is for an erased customer"),
        }
    }
}
