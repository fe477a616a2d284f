//! Maps a provider's own message id to Baton's customer and send id, so that delivery reports can be matched to their
//! messages. The row is written when the provider accepts the message, and deleted some weeks later.

use baton_customer::{AttemptOutcome, CustomerCommand};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records;

use crate::shard::context::ShardContext;

/// Returns the row to write if `command` records an acceptance by a provider whose reports use its own ids.
pub(crate) fn row_for_command(
    context: &ShardContext,
    customer: &CustomerId,
    command: &CustomerCommand,
) -> Option<RowWrite> {
    let (CustomerCommand::Settle { send, outcome, provider_reply, .. }
    | CustomerCommand::NoteOutcome { send, outcome, provider_reply, .. }) = command
    else {
        return None;
    };
    let has_id = *outcome == AttemptOutcome::Accepted && !provider_reply.response.is_empty();
    let is_needed = has_id && context.ports.courier.reports_by_id(&provider_reply.provider);
    is_needed.then(|| {
        records::provider_id_write(
            &provider_reply.provider,
            &provider_reply.response,
            context.now(),
            &(customer.clone(), *send),
        )
    })
}
