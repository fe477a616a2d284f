//! A compiled provider recipe.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::taxonomy::ChannelKind;
use baton_model::value::Value;

use crate::auth::RecipeAuth;
use crate::request::RequestTemplate;
use crate::responses::{ResponseClass, ResponseRule};
use crate::verify::VerificationMethod;
use crate::webhook_report::{ReportRule, WebhookMapping};

/// Describes a provider's HTTP API, independently of any account.
#[derive(Debug, Clone)]
pub struct Recipe {
    /// The channel type that the provider serves, or `Webhook` if it changes lists.
    pub channel: ChannelKind,
    /// Set if it changes lists instead of sending messages. Its request then adds members.
    pub list: Option<ListRecipe>,
    /// Whether the provider deduplicates requests with the same id.
    pub is_idempotent: bool,
    /// How long the provider keeps an idempotency key; `None` if it has no keys, or the recipe states no limit.
    pub idempotency_window: Option<Duration>,
    /// The supported device platforms.
    pub platforms: Vec<String>,
    /// The allowed hosts if the host comes from the message, and otherwise empty.
    pub hosts: Vec<String>,
    /// Describes any tracking by the provider that a request cannot turn off.
    pub own_tracking: Option<String>,
    /// How requests are authenticated.
    pub auth: Option<RecipeAuth>,
    /// The field of a multipart form that takes attachments.
    pub file_field: Option<String>,
    pub(crate) reserved_data: Vec<String>,
    pub(crate) keys: BTreeMap<String, AccountKeySpec>,
    pub(crate) secrets: BTreeSet<String>,
    /// The names of the request's variables, in the order in which their values are passed.
    pub(crate) variables: Vec<String>,
    pub(crate) request: RequestTemplate,
    pub(crate) response_rules: Vec<ResponseRule>,
    pub(crate) outcomes: Option<WebhookMapping>,
}

/// The parts of a recipe that only syncs to external lists need.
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
    pub(crate) remove: RequestTemplate,
}

impl Recipe {
    /// Whether its request has that field of the variable `extras`.
    pub fn sends_extra(&self, field: &str) -> bool {
        self.request.mentions(&format!("{}.{field}", crate::variables::EXTRAS))
    }

    /// Whether the provider refuses a message whose `data` has this key.
    pub fn reserves(&self, key: &str) -> bool {
        self.reserved_data.iter().any(|name| name.strip_suffix('*').map_or(name == key, |start| key.starts_with(start)))
    }

    /// The parts of `outcomes` that can never have an effect. They are not errors, because the rest of the recipe
    /// works, and an error would keep the node from starting.
    pub fn warnings(&self) -> Vec<&'static str> {
        let Some(WebhookMapping { verification_methods: proofs, events, replies, .. }) = &self.outcomes else {
            return Vec::new();
        };
        let sends_callback = self.request.mentions("callback");
        let sends_ref = self.request.mentions("ref") || self.request.mentions("ref_parts");
        let keeps_id =
            self.response_rules.iter().any(|line| line.class == ResponseClass::Accepted && line.detail.is_some());
        let finds_message = |line: &ReportRule| {
            let reads_ref = line.reference.iter().any(|part| part.source() != "ref");
            sends_callback || (sends_ref && reads_ref) || (keeps_id && line.id.is_some())
        };
        let has_only_callback = proofs.iter().all(|proof| *proof == VerificationMethod::Callback);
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

/// Whether the operator must configure an account setting.
#[derive(Debug, Clone)]
pub(crate) enum AccountKeySpec {
    Required,
    /// Contains the default, which may be null.
    Optional(Value),
}
