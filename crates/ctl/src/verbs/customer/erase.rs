//! `baton customer erase` and `baton customer allow`

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use baton_files::{FileImport, FileOptions, ImportOpenError};
use baton_model::plural::counted;
use baton_model::text_id::CustomerId;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::json;

use super::find::Holders;
use crate::display::format_time;
use crate::verbs::backup::bar;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// How many customers of a file are erased in parallel.
const CONCURRENCY: usize = 32;

const ADDRESSES_PER_LOOKUP: usize = 100;

/// The most invalid rows that are listed.
const PROBLEMS_LISTED_MAX: usize = 20;

/// Delete a customer permanently, or all customers in a file.
#[derive(Debug, clap::Args)]
pub struct CustomerEraseArgs {
    /// ID of the customer
    #[arg(required_unless_present_any = ["file", "address"], conflicts_with_all = ["file", "address"])]
    customer_id: Option<String>,
    /// Erase the one customer who has this email address or phone number, or else its sign-ups
    #[arg(long, conflicts_with = "file")]
    address: Option<String>,
    /// CSV, JSON or .xlsx file that lists the customers to erase
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Column of the file that contains the customer IDs
    #[arg(long, value_name = "COLUMN", default_value = "customer_id", requires = "file")]
    column: String,
    /// Reason, such as a ticket number; it is kept permanently, so it must not identify the customer
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Also suppress all messages to the customer's addresses, even if they return under another ID
    #[arg(long)]
    suppress: bool,
    /// Show what would be erased, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Your name, for the record of the erasure
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    file_options: FileOptions,
}

/// Allow events for an erased ID again.
#[derive(Debug, clap::Args)]
pub struct CustomerAllowArgs {
    /// ID of the erased customer
    customer_id: String,
    /// Your name, for the record of the erasure
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl CustomerEraseArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        if let Some(file) = &self.file {
            return self.erase_all(connection, self.read(file)?).await;
        }
        let customer = &match &self.address {
            Some(address) => self.id_for(connection, address).await?,
            None => self.customer_id.clone().unwrap_or_default(),
        };
        self.refuse_addresses(connection, &[customer.as_str()]).await?;
        let (response, visitor) = self.erase(connection, customer).await?;
        let earlier = response.erasure.as_ref().filter(|erasure| erasure.allow_time.is_none());
        let text = match (response.found, self.dry_run, earlier) {
            (true, true, _) => format!("would erase {customer}: {}", contents(&response)),
            (true, false, _) => format!("erased {customer}: {}", contents(&response)),
            (false, ..) if response.sign_ups > 0 => format!("{customer} has only signed up, and is not a customer"),
            (false, true, None) => {
                format!("nothing is stored for {customer}; erasing would reject future events for this ID")
            }
            (false, _, erasure) => {
                let since = format_time(erasure.and_then(|erasure| erasure.erase_time));
                format!("nothing is stored for {customer}; events for this ID are rejected since {since}")
            }
        };
        let lines: Vec<_> = [text].into_iter().chain(visitor).chain(self.others(&response)).collect();
        Ok(CommandOutput::new(json::from_pb(&response), lines.join("\n")))
    }

    /// Returns the id to erase for an address. A person who has only signed up is no customer yet, and is erased under
    /// the id that their confirmation would give them.
    async fn id_for(&self, connection: &ClusterConnection, address: &str) -> Result<String, CliError> {
        let holders = Holders::find(connection, address).await?;
        if let Some(id) = holders.only_customer()? {
            return Ok(id.clone());
        }
        let id = CustomerId::new(&address.trim().to_lowercase()).ok().filter(|_| address.contains('@'));
        let id = id.ok_or_else(|| holders.not_found())?;
        let preview = self.call(connection, id.as_str(), true).await?;
        // An interrupted erasure may have removed the sign-ups already.
        let is_meant = preview.sign_ups > 0 || preview.erasure.is_some() || self.suppress;
        if is_meant && !preview.found { Ok(id.to_string()) } else { Err(holders.not_found()) }
    }

    /// A line for the sign-ups, and one for each other customer with the same address.
    fn others(&self, response: &pb::EraseCustomerResponse) -> Vec<String> {
        let verb = if self.dry_run { "would also erase" } else { "also erased" };
        let erased = response.erased_subscribers.iter().map(|id| format!("{verb} the subscriber {id}"));
        let remaining = response.remaining_customers.iter().map(|id| {
            format!("warning: the customer {id} has the same address, and remains: erase them too if they are the same person")
        });
        let sign_ups = (response.sign_ups > 0).then(|| {
            let verb = if self.dry_run { "would erase" } else { "erased" };
            format!("{verb} {}", counted(response.sign_ups, "sign-up"))
        });
        sign_ups.into_iter().chain(erased).chain(remaining).collect()
    }

    /// Erases an id. If it is unknown but a visitor has it as their anonymous id, also returns a hint about that
    /// visitor.
    async fn erase(
        &self,
        connection: &ClusterConnection,
        id: &str,
    ) -> Result<(pb::EraseCustomerResponse, Option<String>), CliError> {
        let response = self.call(connection, id, self.dry_run).await?;
        let visitor = CustomerId::of_visitor(id).ok().filter(|visitor| !response.found && visitor.as_str() != id);
        let Some(visitor) = visitor else { return Ok((response, None)) };
        let exists = self.call(connection, visitor.as_str(), true).await?.found;
        Ok((response, exists.then(|| format!("the visitor {visitor} exists: if you meant them, erase that ID"))))
    }

    /// Erasing an address as if it were an id would give a receipt while its customer remains. People share addresses,
    /// so the operator must choose whom to erase.
    async fn refuse_addresses(&self, connection: &ClusterConnection, ids: &[&str]) -> Result<(), CliError> {
        let candidates: Vec<(&str, pb::Address)> = ids.iter().filter_map(|id| Some((*id, as_address(id)?))).collect();
        let mut details = Vec::new();
        for some in candidates.chunks(ADDRESSES_PER_LOOKUP) {
            let request = pb::FindCustomersRequest {
                include_former: true,
                addresses: some.iter().map(|(_, address)| address.clone()).collect(),
                ..Default::default()
            };
            let call = async |node: baton_client::Node, request| node.customers().find(request).await;
            let found = connection.client().ask(request, call).await?;
            for ((id, _), holders) in some.iter().zip(found.holders) {
                if !holders.customer_ids.is_empty() && !self.call(connection, id, true).await?.found {
                    details.push(format!("{id} is the address of {}", holders.customer_ids.join(", ")));
                }
            }
        }
        if details.is_empty() {
            return Ok(());
        }
        let message = "expected customer IDs, but found addresses of customers; nothing was erased";
        Err(CliError {
            details,
            ..CliError::new(CliExit::Refused, message, "check these customers, and erase them by their IDs")
        })
    }

    async fn call(
        &self,
        connection: &ClusterConnection,
        customer: &str,
        dry_run: bool,
    ) -> Result<pb::EraseCustomerResponse, CliError> {
        let request = pb::EraseCustomerRequest {
            workspace: 0,
            customer_id: customer.to_owned(),
            by: self.by.clone(),
            reason: self.reason.clone(),
            suppress: self.suppress,
            dry_run,
        };
        let call = async |node: baton_client::Node, request| node.customers().erase(request).await;
        Ok(connection.client().ask_about(customer, request, call).await?)
    }

    async fn erase_all(
        &self,
        connection: &ClusterConnection,
        ids: BTreeSet<CustomerId>,
    ) -> Result<CommandOutput, CliError> {
        self.refuse_addresses(connection, &ids.iter().map(CustomerId::as_str).collect::<Vec<_>>()).await?;
        let bar = bar(ids.len() as u64, "{bar:30} {pos}/{len} customers {eta}");
        let mut responses =
            stream::iter(&ids).map(|id| self.erase(connection, id.as_str())).buffer_unordered(CONCURRENCY);
        let mut sum = pb::EraseCustomerResponse::default();
        let mut found = 0;
        let mut visitors = BTreeSet::new();
        while let Some((response, visitor)) = responses.try_next().await? {
            visitors.extend(visitor);
            found += usize::from(response.found);
            sum.erased_subscribers.extend(response.erased_subscribers);
            sum.remaining_customers
                .extend(response.remaining_customers.into_iter().filter(|id| !ids.contains(id.as_str())));
            sum.sign_ups += response.sign_ups;
            sum.events += response.events;
            sum.enrolments += response.enrolments;
            sum.pending_messages += response.pending_messages;
            bar.inc(1);
        }
        bar.finish_and_clear();
        let verb = if self.dry_run { "would erase" } else { "erased" };
        let absent = ids.len() - found;
        let mut lines = vec![format!("{verb} {}: {}", counted(found, "customer"), contents(&sum))];
        lines.extend(
            (absent > 0)
                .then(|| format!("nothing is stored for {} (unknown, or already erased)", counted(absent, "ID"))),
        );
        lines.extend(visitors);
        lines.extend(self.others(&sum));
        let mut value = json!({
            "found": found, "not_found": absent, "events": sum.events, "enrolments": sum.enrolments,
            "pending_messages": sum.pending_messages,
        });
        for (name, ids) in
            [("erased_subscribers", sum.erased_subscribers), ("remaining_customers", sum.remaining_customers)]
        {
            if !ids.is_empty() {
                value[name] = ids.into();
            }
        }
        if sum.sign_ups > 0 {
            value["sign_ups"] = sum.sign_ups.into();
        }
        Ok(CommandOutput::new(value, lines.join("\n")))
    }

    /// An erasure cannot be undone, so one invalid row refuses the whole file.
    fn read(&self, path: &Path) -> Result<BTreeSet<CustomerId>, CliError> {
        let file =
            FileImport::for_ids(path, &[&self.column], self.file_options.clone()).map_err(|error| match error {
                ImportOpenError::File(error) => CliError::file(path, &error),
                error => CliError::new(
                    CliExit::Refused,
                    error.to_string(),
                    "use --column to name the column with the customer IDs",
                ),
            })?;
        let mut ids = BTreeSet::new();
        let mut problems = Vec::new();
        for row in file.ids().map_err(|error| CliError::file(path, &error))? {
            let id = row.map_err(|error| (error.line, error.message));
            let id = id.and_then(|(line, ids)| CustomerId::new(&ids[0]).map_err(|error| (line, error.to_string())));
            match id {
                Ok(id) => drop(ids.insert(id)),
                Err((line, message)) => problems.push(format!("line {line}: {message}")),
            }
        }
        if problems.is_empty() {
            return Ok(ids);
        }
        let message = format!("{} has {}; nothing was erased", path.display(), counted(problems.len(), "invalid row"));
        problems.truncate(PROBLEMS_LISTED_MAX);
        Err(CliError {
            details: problems,
            ..CliError::new(CliExit::Refused, message, "fix the file and run the command again")
        })
    }
}

impl CustomerAllowArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, by } = self;
        let request = pb::AllowCustomerRequest { workspace: 0, customer_id: customer_id.clone(), by };
        let call = async |node: baton_client::Node, request| node.customers().allow(request).await;
        let erasure = connection.client().ask_about(&customer_id, request, call).await?;
        let suppressed =
            "\nthe erasure also suppressed their addresses; `baton suppression lift` allows messages to them";
        let note = if erasure.suppress_time.is_some() { suppressed } else { "" };
        Ok(CommandOutput::new(json::from_pb(&erasure), format!("events for {customer_id} are accepted again{note}")))
    }
}

fn contents(response: &pb::EraseCustomerResponse) -> String {
    let pb::EraseCustomerResponse { events, enrolments, pending_messages, .. } = *response;
    let events = counted(events, "event");
    let enrolments = counted(enrolments, "active enrolment");
    format!("{events}, {enrolments}, {}", counted(pending_messages, "pending message"))
}

/// Parses an id as an address, if it looks like one.
fn as_address(id: &str) -> Option<pb::Address> {
    let is_phone = id.chars().all(|sign| sign.is_ascii_digit() || "+ -()./".contains(sign))
        && id.bytes().filter(u8::is_ascii_digit).count() >= 7;
    let address = if id.contains('@') {
        pb::address::Address::Email(id.to_owned())
    } else if is_phone {
        pb::address::Address::Phone(id.to_owned())
    } else {
        return None;
    };
    Some(pb::Address { address: Some(address) })
}
