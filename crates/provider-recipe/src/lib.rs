//! Compiles and evaluates provider recipes.
//!
//! A [`Recipe`] is a YAML document that describes a provider's HTTP API: how to build a request, how to interpret the
//! response, and how to verify and parse the provider's webhooks. A [`ProviderAccount`] combines a recipe with the
//! credentials and settings of one configured provider.
//!
//! ```text
//! YAML ──Recipe::read──▶ Recipe ──settings──▶ ProviderAccount
//!
//! message  ──ProviderAccount::request───────▶ HttpRequest
//! response ──ProviderAccount::verdict───────▶ ResponseVerdict
//! webhook  ──ProviderAccount::parse_webhook─▶ reports, replies
//! email    ──WebhookReport::add_email───────▶ reports, replies
//! ```
//!
//! This crate is pure: it must not perform I/O or read a clock. `baton-providers` authenticates and sends the requests.

mod account;
mod auth;
mod built_in;
mod compile;
mod document;
mod email;
mod email_headers;
mod expression;
mod keyword;
mod recipe;
mod reply;
mod request;
mod responses;
mod template;
mod unmatched;
mod variables;
mod verify;
mod webhook_report;

pub use account::{AccountError, ProviderAccount};
pub use auth::RecipeAuth;
pub use built_in::built_in;
pub use keyword::ReplyKeyword;
pub use recipe::{ListRecipe, Recipe};
pub use reply::{InboundReply, bare_address};
pub use request::{HttpRequest, RenderRequestError};
pub use responses::{HttpResponse, ResponseClass, ResponseVerdict};
pub use unmatched::UnmatchedReason;
pub use variables::variables;
pub use verify::{ProviderWebhook, VerificationError};
pub use webhook_report::{ProviderStatusReport, ReportedMessageRef, WebhookReport};

#[cfg(test)]
mod tests;
