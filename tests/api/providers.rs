//! Providers with a recipe, each played by a server on this machine that answers as the provider's documentation prints it.

mod account;
mod admission;
mod catalogs;
mod conversations;
mod credentials;
mod email_options;
mod feed_webhooks;
mod inbox;
mod limits;
mod other_recipients;
mod own_recipe;
mod push;
mod quoted_links;
mod recipient_pages;
mod replies;
mod stage;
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
