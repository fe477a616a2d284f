//! Recipes: how a provider is asked over HTTP, what its answers mean, and what it tells later.
//!
//! ```text
//! YAML ──Recipe::read──▶ Recipe ──account──▶ Account
//!
//! message ──Account::request──▶ HttpRequest       answer ──Account::verdict──▶ Verdict
//! webhook ──Account::believe──▶ ──Account::news──▶ reports, replies
//! ```
//!
//! Nothing here opens a connection: `baton-providers` authenticates and sends.

mod account;
mod answers;
mod auth;
mod automatic;
mod built_in;
mod compile;
mod document;
mod expression;
mod keyword;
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
pub use recipe::Recipe;
pub use reply::Reply;
pub use request::HttpRequest;
pub use variables::variables;
pub use verify::{Disbelief, Webhook};
pub use webhook_report::{Named, Report, WebhookReport};

#[cfg(test)]
mod tests;
