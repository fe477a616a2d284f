//! While the cluster has data format 10, the suppression list cannot have a customer's opt-outs. The subscribers at the
//! customer's addresses get copies instead.

use baton_customer::opt_out_event;
use baton_model::profile::StatedFact;
use baton_model::suppression::BY_OTHER_ID;
use baton_model::text_id::CustomerId;
use baton_ports::events::IngestEvent;
use baton_rpc::status::RpcError;

use super::CustomerService;
use super::subscribers::Holder;

impl CustomerService {
    /// Each opt-out keeps its time, so a subscriber who has opted in since then stays subscribed.
    pub(super) async fn forward_opt_outs(&self, id: &CustomerId, subscribers: Vec<Holder>) -> Result<(), RpcError> {
        if subscribers.is_empty() {
            return Ok(());
        }
        let Some(customer) = self.describe(vec![id.clone()]).await?.pop() else { return Ok(()) };
        let mut events = Vec::new();
        for opt_out in customer.opt_outs.statements("") {
            let source = format!("{BY_OTHER_ID}, {}", opt_out.at);
            let event = opt_out_event(&StatedFact { source, ..opt_out });
            events.extend(subscribers.iter().map(|it| IngestEvent { customer: it.id.clone(), event: event.clone() }));
        }
        self.ingest_anywhere(events).await
    }
}
