//! The catch-up after a restore: what a backup hands on of it, and the preview of what finishing it would send.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use baton_customer::catch_up::{add_to_preview, is_behind};
use baton_customer::{Customer, Environment, Settings};
use baton_model::catch_up::{CatchUp, Finish, Preview, Restoration};
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::gateway::{ClusterError, Piece};
use baton_ports::record_store::Records;
use baton_storage::records::{ReadError, backlogs, deferred, each_without_past, load_customer};
use jiff::Timestamp;

use super::{Gateway, walk_shard};
use crate::system::audit::Call;
use crate::system::placing::Placing;

impl Gateway {
    /// Takes over the restore of the backed-up cluster, if the piece has it.
    pub(super) async fn inherit_restoration(
        &self,
        piece: &Piece,
        backed_up: Option<Restoration>,
    ) -> Result<(), ClusterError> {
        let Some(backed_up) = backed_up else { return Ok(()) };
        let inherit = |placing: &mut Placing| {
            placing.inherit_restoration(backed_up);
            Ok(())
        };
        self.system.administer(Call::new(format!("restore {}", piece.backup), &piece.by), inherit).await
    }

    /// What finishing now would do in the shards that this node leads.
    pub(super) async fn preview_led(&self, drop_before: Option<Timestamp>) -> Result<Preview, ClusterError> {
        let Some(catch_up) = self.system.topology().catch_up() else {
            let reason =
                "the cluster is not catching up: that phase begins with a restore under the kill switch of everything";
            return Err(ClusterError::Refused { reason: reason.to_owned() });
        };
        let (cluster, at) = (self.cluster, self.clock.now());
        let catch_up = Some(CatchUp { finish: Some(Finish { at, drop_before }), ..catch_up });
        let world = Arc::new((self.definitions.newest(), Settings { catch_up, ..self.decision_settings() }));
        let mut preview = Preview::default();
        for served in self.led() {
            let world = Arc::clone(&world);
            let walk = move |records: &dyn Records| {
                let environment = Environment { library: &world.0, cluster, settings: &world.1, epoch: Epoch(0), at };
                add_shard(records, &environment, &mut preview).map(|()| preview)
            };
            preview = walk_shard(&served, walk)
                .await
                .map_err(|error| ClusterError::Unavailable { reason: error.to_string() })?;
        }
        Ok(preview)
    }
}

fn add_shard(records: &dyn Records, environment: &Environment<'_>, preview: &mut Preview) -> Result<(), ReadError> {
    let mut add = |id: &CustomerId, numbers: Range<u64>| -> Result<(), ReadError> {
        let customer = load_customer(records, id)?.unwrap_or_else(|| Customer::new(id.clone()));
        let stored = deferred(records, id, numbers)?.into_iter().map(|stored| (stored.event, stored.received_at));
        add_to_preview(preview, customer, stored.collect(), environment);
        Ok(())
    };
    let stored = backlogs(records)?;
    for (id, numbers) in &stored {
        add(id, numbers.clone())?;
    }
    let mut added: Result<(), ReadError> = Ok(());
    each_without_past(records, None, |customer| {
        if is_behind(&customer, environment.at) && !stored.contains_key(customer.id()) {
            added = add(customer.id(), 0..0);
        }
        if added.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    added
}
