//! `baton customer list`

use baton_model::permission::EmailState;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use clap::builder::PossibleValuesParser;

use crate::display::format_time;
use crate::verbs::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// List customers.
#[derive(Debug, clap::Args)]
pub struct CustomerListArgs {
    /// List only customers whose ID, name or traits contain this text
    #[arg(default_value = "", hide_default_value = true)]
    text: String,
    /// List only customers with this email status
    #[arg(long, value_name = "STATUS", value_parser = PossibleValuesParser::new(EmailState::ALL.map(EmailState::name)))]
    status: Option<String>,
    /// List only members of this segment
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    segment: String,
    /// List only customers who have this tag
    #[arg(long, value_name = "TAG", default_value = "", hide_default_value = true)]
    tag: String,
    #[command(flatten)]
    limit: LimitArgs,
}

impl CustomerListArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { text, status, segment, tag, limit } = self;
        let email_status = status.unwrap_or_default();
        let request =
            pb::SearchCustomersRequest { text, email_status, segment, tag, page_size: PAGE_SIZE, ..Default::default() };
        let (customers, is_truncated) = Pages::new(connection, request).collect(&limit, |page| page.customers).await?;
        let heading = ["CUSTOMER", "NAME", "EMAIL", "STATUS", "SINCE", "TAGS"];
        let text = table(heading, customers.iter().map(row)) + &limit.note(is_truncated, "customers");
        Ok(CommandOutput::new(list("customers", customers.iter().map(json::from_pb), is_truncated), text))
    }
}

fn row(found: &pb::FoundCustomer) -> [String; 6] {
    let pb::FoundCustomer { customer_id, name, mut traits, email_status, tags, .. } = found.clone();
    let status = email_status.unwrap_or_default();
    let email = traits.remove("email").unwrap_or_default();
    [customer_id, name, email, status.state, format_time(status.time), tags.join(", ")]
}
