//! Who has an address, in the shards that this node leads.

use std::sync::Arc;

use baton_model::address::Address;
use baton_model::format::Format;
use baton_ports::gateway::{AskError, Holders, Searched};
use baton_ports::record_store::Records;
use baton_storage::records::{Indexed, customers_with, indexed};
use futures::future::try_join_all;

use super::{Gateway, read_shard, unavailable};

impl Gateway {
    pub(super) async fn find_holders(&self, addresses: Vec<Address>) -> Result<Searched, AskError> {
        self.check_format(Format::ADDRESS_INDEX)?;
        let (led, mut all) = (self.led(), vec![Holders::default(); addresses.len()]);
        let addresses = Arc::new(addresses);
        let searches = led.iter().map(|served| {
            let addresses = Arc::clone(&addresses);
            let search = move |records: &dyn Records| {
                let holders =
                    || addresses.iter().map(|address| customers_with(records, address, Holders::MAX)).collect();
                (indexed(records)? == Some(Indexed::Everybody)).then(holders).transpose()
            };
            async move {
                let found: Option<Vec<_>> = read_shard(served.shard, served, search).await?;
                found.ok_or_else(|| unavailable(served.shard, "its addresses are being indexed"))
            }
        });
        for found in try_join_all(searches).await? {
            for (holders, more) in all.iter_mut().zip(found) {
                holders.add(more);
            }
        }
        Ok(Searched { holders: all, shards: led.iter().map(|served| served.shard).collect() })
    }
}
