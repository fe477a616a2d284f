//! The rows by which a report finds its send where the provider names it by an id of its own. One is written with the acceptance, and removed
//! some weeks later.

use baton_customer::{AttemptOutcome, CustomerCommand};
use baton_model::format::DataFormat;
use baton_model::text_id::CustomerId;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records;

use crate::shard::context::ShardContext;

/// The row that goes with a command, if one does.
pub(crate) fn row(context: &ShardContext, customer: &CustomerId, command: &CustomerCommand) -> Option<RowWrite> {
    let (CustomerCommand::Settle { send, outcome, asked, .. }
    | CustomerCommand::NoteOutcome { send, outcome, asked, .. }) = command
    else {
        return None;
    };
    let has_id = *outcome == AttemptOutcome::Accepted && !asked.answer.is_empty();
    let is_needed =
        has_id && context.ports.courier.reports_by_id(&asked.provider) && context.format() >= DataFormat::PROVIDER_IDS;
    is_needed
        .then(|| records::provider_id_write(&asked.provider, &asked.answer, context.now(), &(customer.clone(), *send)))
}
