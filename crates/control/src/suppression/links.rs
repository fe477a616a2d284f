//! Writes the [links](AddressLink) by which the entries of an erased person's addresses follow their ids.

use baton_model::erasure::ErasureId;
use baton_model::permission::CustomerRecipient;
use baton_model::profile::Profile;
use baton_model::suppression::AddressLink;
use baton_model::taxonomy::Channel;
use baton_model::text_id::CustomerId;
use baton_storage::records::suppression_list::{self as rows, ListKey};
use jiff::Timestamp;

use super::{RecipientKeys, SuppressionError, SuppressionList};

impl SuppressionList {
    /// Links the id of a customer who is being erased to those of their addresses that have opt-outs. Returns whether
    /// there are any.
    pub async fn link_addresses(
        &self,
        id: CustomerId,
        profile: Profile,
        channels: &[Channel],
    ) -> Result<bool, SuppressionError> {
        let person = CustomerRecipient { id: &id, profile: &profile };
        let all: Vec<_> = channels.iter().map(|channel| self.addresses_of(channel, person)).collect();
        let erased = self.hasher()?.erasure_id(&id);
        self.catch_up().await?;
        let links = self.read(move |records, hasher| {
            let person = CustomerRecipient { id: &id, profile: &profile };
            let mut links = Vec::new();
            for addresses in all {
                let RecipientKeys { of_id, own, former } = hasher.recipient_keys(records, &addresses)?;
                let earlier = of_id.map_or_default(|record| record.links);
                for (key, until) in own.into_iter().map(|key| (key, Timestamp::MAX)).chain(former) {
                    let Some(record) = rows::record(records, key)? else { continue };
                    let newest = record.statements.iter().map(|statement| statement.at).max();
                    // An earlier link must also cover what the person has reversed since their return.
                    let is_needed = earlier.iter().any(|link| link.key == key.0)
                        || record.as_of(until).entries_following(person, addresses.kind).next().is_some();
                    let link = |newest| AddressLink { kind: addresses.kind, key: key.0, until: until.min(newest) };
                    links.extend(newest.filter(|_| is_needed).map(link));
                }
            }
            Ok(links)
        });
        let links = links.await?;
        let has_links = !links.is_empty();
        self.add_links([(erased, links)]).await?;
        Ok(has_links)
    }

    /// Gives the links of one of a person's ids to another, at a merge or when an alias is erased.
    pub async fn share_links(&self, from: ErasureId, to: &CustomerId) -> Result<(), SuppressionError> {
        if !self.has_authors() {
            return Ok(());
        }
        self.catch_up().await?;
        let record = self.read(move |records, _| rows::own_record(records, ListKey(from.hash))).await?;
        self.add_links([(self.hasher()?.erasure_id(to), record.map_or_default(|record| record.links))]).await
    }

    /// Adds links to the records of ids. Repeating it changes nothing.
    pub async fn add_links(
        &self,
        all: impl IntoIterator<Item = (ErasureId, Vec<AddressLink>)>,
    ) -> Result<(), SuppressionError> {
        let with_links = all.into_iter().filter(|(_, links)| !links.is_empty());
        let changes = with_links.map(|(id, links)| rows::links_change(ListKey(id.hash), links)).collect();
        self.write(changes).await.map(drop)
    }
}
