//! Applies the erasure of a customer to the suppression list: entries keep applying but lose their readable address,
//! and push tokens lose their owner.
//!
//! These changes need only the keyed hashes in the *tombstone*, the record that remains of an erased customer, so a
//! restore can repeat them.

use baton_governance::destination;
use baton_model::confirmation::{SIGN_UP_PREFIX, normalise_mailbox};
use baton_model::erasure::{ErasureId, HashedAddress, RetainedOptOut, RetainedState, Tombstone};
use baton_model::ids::{SendId, Slot, WorkspaceId};
use baton_model::permission::StatementBasis;
use baton_model::suppression::{
    BY_ERASURE, CanonicalAddress, DestinationAddress, OptOutAuthor, OwnStatement, SuppressionAction, SuppressionEntry,
    SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_ports::erasure::ErasureIds;
use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange};
use jiff::Timestamp;

use super::stating_customer::statement;
use super::{ListHasher, SuppressionError, SuppressionList, new_statement_id};

/// The most addresses and tokens in one write, so that a restore delays opt-outs only briefly.
const BATCH_SIZE: usize = 1_000;

/// Stands in for an address of which a tombstone has only the hash.
const UNREADABLE: CanonicalAddress = CanonicalAddress { kind: ChannelKind::Email, text: String::new() };

impl ListHasher {
    /// The id of a customer's tombstone.
    pub fn erasure_id(&self, customer: &CustomerId) -> ErasureId {
        ErasureId { slot: Slot::for_customer(WorkspaceId(0), customer), hash: self.customer(customer).0 }
    }

    /// The name of the list that the pending sign-ups of a mailbox are on, by which an erasure finds them.
    pub fn sign_up_list(&self, email: &str) -> String {
        format!("{SIGN_UP_PREFIX}{:032x}", self.hash(&["sign-ups", &normalise_mailbox(email)]).0)
    }

    fn message(&self, send: SendId) -> ListKey {
        self.hash(&["message", &send.to_string()])
    }

    /// Identifies the secret without revealing it. Hashes of different secrets cannot be compared.
    pub fn secret_id(&self) -> String {
        format!("{:016x}", self.hash(&["secret id"]).0 >> 64)
    }

    /// Returns, for a tombstone, the hashes and opt-outs of all listed forms of an address. If the customer still has
    /// the address (`is_current`), its canonical form is included even if unlisted.
    pub fn hashed_addresses(
        &self,
        records: &dyn Records,
        destination: &DestinationAddress,
        is_current: bool,
    ) -> Result<Vec<HashedAddress>, ReadRowError> {
        let CanonicalAddress { kind, text } = &destination.address;
        let national = destination::national_digits(&destination.address).map(|digits| self.national(*kind, &digits).0);
        let mut forms = Vec::new();
        for key in self.keys(records, destination)? {
            let record = rows::record(records, key)?;
            let is_canonical = key == self.address(*kind, text);
            let is_listed = record.is_some();
            let is_current = is_current && is_canonical;
            let active = record.into_iter().flat_map(|record| record.entries).filter(|entry| entry.is_active);
            let opt_outs =
                active.map(|SuppressionEntry { cause, scope, at, .. }| RetainedOptOut { cause, scope, at }).collect();
            let form = HashedAddress { key: key.0, national: national.filter(|_| is_canonical), is_current, opt_outs };
            forms.extend((is_listed || is_current).then_some(form));
        }
        Ok(forms)
    }
}

impl ErasureIds for SuppressionList {
    fn erasure_id(&self, customer: &CustomerId) -> Option<ErasureId> {
        self.hasher().ok().map(|hasher| hasher.erasure_id(customer))
    }
}

impl SuppressionList {
    /// Removes what identifies erased customers, and adds the opt-outs of their addresses that the list lacks.
    /// Repeating it changes nothing. The addresses with the `shared` keys stay readable, because other customers have
    /// them.
    pub async fn erase(&self, tombstones: Vec<Tombstone>, shared: Vec<u128>) -> Result<(), SuppressionError> {
        self.catch_up().await?;
        // In data format 10, only the source marks such an entry.
        let retain = if self.has_authors() { SuppressionAction::Retain } else { SuppressionAction::Suppress };
        let changes = self.read(move |records, hasher| {
            let mut changes = Vec::new();
            for tombstone in &tombstones {
                for address in &tombstone.addresses {
                    let record = rows::record(records, ListKey(address.key))?;
                    if address.is_current && tombstone.expiry.is_none() {
                        changes.push(vec![SuppressionChange::MarkErased(ListKey(address.key))]);
                    }
                    // A later entry does not stand in for it, because that does not follow an earlier holder.
                    let is_missing = |RetainedOptOut { cause, scope, at }: &&RetainedOptOut| {
                        let then = record.clone().unwrap_or_default().as_of(*at);
                        let known = then.entry(*cause, scope);
                        known.is_none_or(|known| known.at < *at || (known.at == *at && !known.is_active))
                    };
                    let missing = address.opt_outs.iter().filter(is_missing);
                    let mut address_changes: Vec<_> =
                        missing.map(|it| restore_opt_out(address, retain(it.cause, it.scope.clone()), it.at)).collect();
                    if record.is_some() || !address_changes.is_empty() {
                        address_changes.extend(
                            (!shared.contains(&address.key))
                                .then_some(SuppressionChange::Conceal(ListKey(address.key))),
                        );
                        changes.push(address_changes);
                    }
                }
                for token in tombstone.tokens.iter().copied().map(ListKey) {
                    let owner = rows::token_owner(records, token)?;
                    let owner = owner.filter(|owner| hasher.erasure_id(&owner.customer) == tombstone.id);
                    changes.extend(owner.map(|owner| vec![SuppressionChange::Release(token, owner)]));
                }
            }
            Ok(changes)
        });
        for batch in changes.await?.chunks(BATCH_SIZE) {
            self.write(batch.concat()).await?;
        }
        Ok(())
    }

    /// Lists what an erased customer's events have `stated` as their own opt-outs, for that id and its last addresses.
    pub async fn list_opt_outs_of_erased(
        &self,
        customer: &CustomerId,
        tombstone: &Tombstone,
        stated: &RetainedState,
    ) -> Result<(), SuppressionError> {
        let author = OptOutAuthor::new(customer, StatementBasis::Live);
        let mut changes = Vec::new();
        for stated in stated.statements("") {
            let scope = SuppressionScope::of_preference(&stated.value);
            let own = OwnStatement { scope: scope.clone(), at: stated.at, opt_out: Some(author.basis) };
            changes.push(SuppressionChange::Own(ListKey(tombstone.id.hash), own));
            let action = SuppressionAction::OptOut(scope, author);
            let current = tombstone.addresses.iter().filter(|address| address.is_current);
            changes.extend(current.map(|address| state(address, statement(&UNREADABLE, action.clone(), &stated))));
        }
        self.write(changes).await.map(drop)
    }

    /// Remembers where the messages of a customer went who is about to be erased, because a provider's report need not
    /// name its recipient.
    pub async fn link_messages(&self, messages: Vec<(SendId, CanonicalAddress)>) -> Result<(), SuppressionError> {
        if messages.is_empty() || !self.has_authors() {
            return Ok(());
        }
        let hasher = self.hasher()?;
        let link = |(send, address): (SendId, CanonicalAddress)| {
            let key = hasher.address(address.kind, &address.text);
            rows::erased_message_write(hasher.message(send), (address.kind, key)).into()
        };
        self.write(messages.into_iter().map(link).collect()).await.map(drop)
    }

    /// Applies a report to the address that [`Self::link_messages`] has stored, and returns that address.
    pub async fn report_on_linked_message(
        &self,
        send: SendId,
        action: SuppressionAction,
        at: Option<Timestamp>,
    ) -> Result<Option<(ChannelKind, ListKey)>, SuppressionError> {
        self.catch_up().await?;
        let address = self.read(move |records, hasher| rows::erased_message_address(records, hasher.message(send)));
        let Some((kind, key)) = address.await? else { return Ok(None) };
        let statement = SuppressionStatement {
            address: UNREADABLE,
            action,
            at,
            id: format!("message {send}"),
            by: "report".to_owned(),
            detail: String::new(),
        };
        self.write(vec![SuppressionChange::State { key, national: None, statement }]).await?;
        Ok(Some((kind, key)))
    }

    /// Adds entries without an author after an erasure, for each address that the customer had at that time.
    pub async fn add_after_erasure(
        &self,
        mut tombstone: Tombstone,
        opt_outs: &[RetainedOptOut],
    ) -> Result<(), SuppressionError> {
        tombstone.tokens.clear();
        tombstone.addresses.retain(|address| address.is_current);
        for address in &mut tombstone.addresses {
            address.opt_outs = opt_outs.to_vec();
        }
        let keys = tombstone.addresses.iter().map(|address| address.key).collect();
        self.erase(vec![tombstone], keys).await
    }

    /// Like [`Self::write_statements`] for addresses that no customer has stated. One that was erased stays unreadable.
    pub async fn write_for_strangers(&self, statements: Vec<SuppressionStatement>) -> Result<(), SuppressionError> {
        if statements.is_empty() {
            return Ok(());
        }
        self.catch_up().await?;
        let changes = self.read(move |records, hasher| {
            let change = |statement: SuppressionStatement| {
                let record = rows::record(records, hasher.address(statement.address.kind, &statement.address.text))?;
                let change = hasher.change(statement);
                Ok(if record.is_some_and(|record| record.is_erased) { conceal(change) } else { change })
            };
            statements.into_iter().map(change).collect()
        });
        self.write(changes.await?).await.map(drop)
    }

    /// Like [`Self::write_statements`] for an erased recipient: the address reaches neither the rows nor the Raft log.
    pub async fn write_concealed_statements(
        &self,
        statements: Vec<SuppressionStatement>,
    ) -> Result<(), SuppressionError> {
        let hasher = self.hasher()?;
        let changes = statements.into_iter().map(|statement| conceal(hasher.change(statement)));
        self.write(changes.collect()).await.map(drop)
    }
}

/// Removes the readable address and the detail from a statement whose address has been hashed.
pub(super) fn conceal(mut change: SuppressionChange) -> SuppressionChange {
    if let SuppressionChange::State { statement, .. } = &mut change {
        statement.address.text.clear();
        statement.detail.clear();
    }
    change
}

/// Returns the change that adds a tombstone's opt-out to the list, without a readable address.
fn restore_opt_out(address: &HashedAddress, action: SuppressionAction, at: Timestamp) -> SuppressionChange {
    let statement = SuppressionStatement {
        address: UNREADABLE,
        action,
        at: Some(at),
        id: new_statement_id(),
        by: BY_ERASURE.to_owned(),
        detail: String::new(),
    };
    state(address, statement)
}

fn state(address: &HashedAddress, statement: SuppressionStatement) -> SuppressionChange {
    SuppressionChange::State { key: ListKey(address.key), national: address.national.map(ListKey), statement }
}
