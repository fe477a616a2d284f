//! A recipe that is compiled.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::taxonomy::ChannelKind;
use baton_model::value::Value;

use crate::answers::{AnswerLine, Meaning};
use crate::auth::Auth;
use crate::request::RequestShape;
use crate::verify::Proof;
use crate::webhook_report::{EventLine, Outcomes};

/// How a provider is asked, for any account at it.
#[derive(Debug, Clone)]
pub struct Recipe {
    /// What it carries; `Webhook` if it changes lists.
    pub channel: ChannelKind,
    /// Set if it changes lists instead of sending messages. Its request then adds members.
    pub list: Option<ListRecipe>,
    /// The provider delivers once what is asked twice under one id.
    pub is_idempotent: bool,
    /// How long the provider keeps an idempotency key; `None` if it has no keys, or the recipe states no limit.
    pub idempotency_window: Option<Duration>,
    /// The provider would take a national phone number for one of another country.
    pub needs_country_code: bool,
    /// Whose devices it reaches.
    pub platforms: Vec<String>,
    /// Where it may go if messages say where; empty if they do not.
    pub hosts: Vec<String>,
    /// What of the provider's own tracking a request cannot turn off.
    pub own_tracking: Option<String>,
    /// How requests are authenticated.
    pub auth: Option<Auth>,
    /// The field of a multipart form that takes attachments.
    pub file_field: Option<String>,
    pub(crate) reserved_data: Vec<String>,
    pub(crate) keys: BTreeMap<String, Key>,
    pub(crate) secrets: BTreeSet<String>,
    /// Those of the request, in the order of their values.
    pub(crate) variables: Vec<String>,
    pub(crate) request: RequestShape,
    pub(crate) answers: Vec<AnswerLine>,
    pub(crate) outcomes: Option<Outcomes>,
}

/// What only a recipe for syncs has.
#[derive(Debug, Clone)]
pub struct ListRecipe {
    /// The fields by which the provider can identify members; empty means any.
    pub member_keys: Vec<String>,
    /// A member with the fields `email` and `phone` is sent under each.
    pub both_addresses: bool,
    /// The most members that one request adds.
    pub add_batch: usize,
    /// The most members that one request removes.
    pub remove_batch: usize,
    pub(crate) remove: RequestShape,
}

impl Recipe {
    /// Whether its request has that field of the variable `extras`.
    pub fn sends_extra(&self, field: &str) -> bool {
        self.request.names(&format!("{}.{field}", crate::variables::EXTRAS))
    }

    /// Whether the provider refuses a message whose `data` has this key.
    pub fn reserves(&self, key: &str) -> bool {
        self.reserved_data.iter().any(|name| name.strip_suffix('*').map_or(name == key, |start| key.starts_with(start)))
    }

    /// The parts of `outcomes` that can never have an effect. They are not errors, because a node must start with any recipe that an
    /// earlier release accepted.
    pub fn warnings(&self) -> Vec<&'static str> {
        let Some(Outcomes { proofs, events, replies, .. }) = &self.outcomes else { return Vec::new() };
        let sends_callback = self.request.names("callback");
        let sends_ref = self.request.names("ref") || self.request.names("ref_parts");
        let keeps_id = self.answers.iter().any(|line| line.meaning == Meaning::Accepted && line.said.is_some());
        let finds_message = |line: &EventLine| {
            let reads_ref = line.reference.iter().any(|part| part.source() != "ref");
            sends_callback || (sends_ref && reads_ref) || (keeps_id && line.id.is_some())
        };
        let has_only_callback = proofs.iter().all(|proof| *proof == Proof::Callback);
        let checks = [
            (
                events.is_empty() && replies.is_none(),
                "has `outcomes` without `events` or `replies`, so every webhook is ignored",
            ),
            (
                !events.iter().all(finds_message),
                "has `events` that cannot be matched to a message: send `callback` in the request, or send `ref` and \
                 read it with `outcomes.ref`, or keep the provider's id with `accepted` and read it with `outcomes.id`",
            ),
            (
                has_only_callback && !sends_callback,
                "has only `verify: callback`, but its request does not send `callback`, so every webhook is refused",
            ),
            (
                has_only_callback && replies.is_some(),
                "has only `verify: callback`, which cannot verify replies: add another method, such as `password`",
            ),
        ];
        checks.into_iter().filter_map(|(applies, warning)| applies.then_some(warning)).collect()
    }
}

/// Something that the operator gives.
#[derive(Debug, Clone)]
pub(crate) enum Key {
    Needed,
    /// With what holds without it, which may be null.
    Optional(Value),
}
