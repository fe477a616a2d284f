//! Side effects of merge decisions, in which a primary customer absorbs another customer's data piece by piece.

use baton_customer::{CustomerCommand, Decision, HistoryInput, MergeStep, SectionSet};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::render_inputs_write;

use crate::ports::MergeWork;
use crate::shard::context::ShardContext;

/// Adds the stored template inputs of an absorbed piece to `writes`, and notifies the node of merges that the decision
/// completes or refuses.
pub(crate) fn follow_up(
    context: &ShardContext,
    customer: &CustomerId,
    command: &CustomerCommand,
    decision: &Decision,
    writes: &mut Vec<RowWrite>,
) {
    if let CustomerCommand::Merge(step) = command
        && let MergeStep::Absorb(piece) = &**step
        && !decision.sections.is_empty()
    {
        writes.extend(piece.rendered.iter().map(|(send, inputs)| render_inputs_write(customer, *send, Some(inputs))));
    }
    // A decision that completes or refuses a merge always changes the identity part of the customer's state.
    for row in decision.history.iter().filter(|_| decision.sections.contains(SectionSet::IDENTITY)) {
        let HistoryInput::Merge(step) = &row.input else { continue };
        let refusal = if let MergeStep::Refuse { reason, .. } = **step { Some(reason) } else { None };
        if refusal.is_some() || step.absorbed_state().is_some() {
            // Only metrics and warnings depend on this.
            let _ = context.ports.merges.try_send(MergeWork::Ended(customer.clone(), refusal));
        }
    }
}
