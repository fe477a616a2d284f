//! `baton customer export`

use std::path::PathBuf;

use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;
use baton_wire::{export, json};
use serde_json::json;

use super::find::Holders;
use crate::verbs::paging::Pages;
use crate::{CliError, ClusterConnection, CommandOutput, private_file};

/// Write everything that is stored about a customer to a file.
#[derive(Debug, clap::Args)]
#[command(allow_missing_positional = true)]
pub struct CustomerExportArgs {
    /// ID of the customer
    #[arg(required_unless_present = "address", conflicts_with = "address")]
    customer_id: Option<String>,
    /// Export the one customer who has this email address or phone number, or else its pending sign-up
    #[arg(long)]
    address: Option<String>,
    /// JSON file to write; it is readable only by you, and appears only when it is complete
    file: PathBuf,
    /// Write only the events, oldest first, as lines that `baton event import` reads
    ///
    /// The events are marked as historical, so importing them starts no journeys.
    #[arg(long)]
    events: bool,
}

impl CustomerExportArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, address, file, events: only_events } = self;
        let mut sign_ups = Vec::new();
        let customer_id = match address {
            Some(address) => {
                let holders = Holders::find(connection, &address).await?;
                sign_ups.clone_from(&holders.sign_ups);
                holders.only_customer()?.cloned().or_else(|| sign_ups.pop()).ok_or_else(|| holders.not_found())?
            }
            None => customer_id.unwrap_or_default(),
        };
        let mut whole = pb::ExportCustomerResponse::default();
        let request = pb::ExportCustomerRequest { customer_id: customer_id.clone(), ..Default::default() };
        let mut pages = Pages::for_customer(connection, &customer_id, request);
        while let Some(page) = pages.try_next().await? {
            export::append(&mut whole, &page);
        }
        let aliases = whole.customer.iter().flat_map(|customer| &customer.aliases).filter(|alias| alias.in_progress);
        let missing = |alias: &pb::Alias| format!("\n{} is still being merged: export that ID too", alias.customer_id);
        let pending = |id: &String| format!("\n{id} is a pending sign-up with this address: export that ID too");
        let missing: String = aliases.map(missing).chain(sign_ups.iter().map(pending)).collect();
        let events = whole.timeline.iter().rev().filter_map(|entry| entry.event.as_ref()).chain(&whole.stored_events);
        let count = events.clone().count();
        let messages = if only_events { 0 } else { whole.messages.len() };
        let (contents, what) = if only_events {
            let line =
                |event: &pb::Event| json::as_set(&pb::Event { historical: true, ..event.clone() }).to_string() + "\n";
            (events.map(line).collect(), counted(count, "event"))
        } else {
            let what = format!("the profile, {} and {}", counted(count, "event"), counted(messages, "message"));
            (format!("{:#}\n", export::to_json(whole)), what)
        };
        private_file::write(&file, &contents, private_file::SECRET_MODE)?;
        let value = json!({"customer_id": customer_id, "events": count, "messages": messages});
        Ok(CommandOutput::new(value, format!("wrote {what} of {customer_id} to {}{missing}", file.display())))
    }
}
