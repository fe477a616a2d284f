//! Compiles and evaluates provider recipes.
//!
//! A [`Recipe`] is a YAML document that describes a provider's HTTP API: how to build a request, how to interpret the
//! response, and how to verify and parse the provider's webhooks. An [`Account`] combines a recipe with the credentials
//! and settings of one configured provider.
//!
//! ```text
//! YAML ──Recipe::read──▶ Recipe ──account──▶ Account
//!
//! message ──Account::request──▶ HttpRequest       response ──Account::verdict──▶ Verdict
//! webhook ──Account::news──▶ reports, replies
//! ```
//!
//! This crate is pure: it must not perform I/O or read a clock. `baton-providers` authenticates and sends the requests.

mod account;
mod answers;
mod auth;
mod built_in;
mod compile;
mod document;
mod expression;
mod keyword;
mod mail_headers;
mod recipe;
mod reply;
mod request;
mod template;
mod variables;
mod verify;
mod webhook_report;

pub use account::{Account, AccountError};
pub use answers::{HttpAnswer, Meaning, Verdict};
pub use auth::Auth;
pub use built_in::built_in;
pub use keyword::Keyword;
pub use recipe::{ListRecipe, Recipe};
pub use reply::Reply;
pub use request::HttpRequest;
pub use variables::variables;
pub use verify::{Disbelief, Webhook};
pub use webhook_report::{Named, Report, WebhookReport};

#[cfg(test)]
mod tests;
