//! Tests the HTTP providers that recipes describe. A local fake of each gives the responses from its documentation.

mod account;
mod admission;
mod catalogs;
mod conversations;
mod credentials;
mod custom_recipe;
mod email_options;
mod feed_webhooks;
mod fixture;
mod inbox;
mod limits;
mod other_recipients;
mod push;
mod quoted_links;
mod recipient_pages;
mod replies;
mod suite;
mod suppression;
mod suppression_files;
mod surveys;
mod sync_recipes;
mod sync_repairs;
mod syncs;
mod tracking;
mod voice_and_social;
mod webhook;
