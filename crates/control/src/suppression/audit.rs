//! Addresses in the audit log. The system group's files cannot be scrubbed, so an entry stores only a reference to the list's record of
//! the address. Once an erasure has concealed that record, the entry no longer shows the address.

use baton_model::audit::AuditRecord;
use baton_model::suppression::{CanonicalAddress, SuppressionAction, SuppressionStatement};
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::suppression_list::{self as rows, ListKey};

use super::{ListError, SuppressionList};
use crate::system::audit::Call;

/// Begins a reference, which continues with the key in [`KEY_DIGITS`] hexadecimal digits.
pub(super) const REFERENCE: &str = "address#";
const KEY_DIGITS: usize = 32;

impl SuppressionList {
    /// What the audit log stores in place of an address. An address that is not listed gets a record without entries.
    pub async fn reference(&self, address: &CanonicalAddress) -> Result<String, ListError> {
        let key = self.hasher()?.address(address.kind, &address.text);
        if self.read(move |records, _| rows::record(records, key)).await?.is_none() {
            self.write(vec![rows::address_only_write(key, address.clone()).into()]).await?;
        }
        Ok(reference_to(key))
    }

    /// Audits those of the statements that will lift an entry. `by` is `None` for the recipient.
    pub async fn audit_lifts(
        &self,
        statements: &[SuppressionStatement],
        by: Option<&AuditActor>,
    ) -> Result<(), ListError> {
        let lifts: Vec<_> =
            statements.iter().filter(|statement| matches!(statement.action, SuppressionAction::Lift(..))).collect();
        if !lifts.is_empty() {
            self.catch_up().await?;
        }
        for statement in lifts {
            let SuppressionStatement { address, action, .. } = statement;
            if self.record(address.clone()).await?.apply(statement, self.clock.now()) {
                let call = match by {
                    Some(by) => Call::new("suppression lift", by),
                    None => Call::new("suppression resubscribe", &AuditActor::component("recipient")),
                };
                let reference = reference_to(self.hasher()?.address(address.kind, &address.text));
                let subject = format!("{} {reference}", address.kind.name());
                let detail = format!("{} by {}", describe(action), statement.by);
                self.system.record_audit(call, subject, detail).await.map_err(ListError::of)?;
            }
        }
        Ok(())
    }

    /// Replaces the references in entries by their addresses, as far as this node's copy has them.
    pub async fn resolve(&self, mut entries: Vec<AuditRecord>) -> Result<Vec<AuditRecord>, ListError> {
        if !self.exists()
            || entries.iter().flat_map(|entry| &entry.changes).all(|change| reference_in(&change.what).is_none())
        {
            return Ok(entries);
        }
        let resolved = self.read(move |records, _| {
            for change in entries.iter_mut().flat_map(|entry| &mut entry.changes) {
                let Some((reference, key)) = reference_in(&change.what) else { continue };
                let Some(record) = rows::record(records, key)? else { continue };
                let address = record.address.map_or_else(|| "(erased)".to_owned(), |address| address.text);
                change.after = change.after.replace(reference, &address);
                change.what = change.what.replace(reference, &address);
            }
            Ok(entries)
        });
        resolved.await
    }
}

pub(super) fn reference_to(key: ListKey) -> String {
    format!("{REFERENCE}{:0KEY_DIGITS$x}", key.0)
}

fn reference_in(text: &str) -> Option<(&str, ListKey)> {
    let reference = text[text.find(REFERENCE)?..].get(..REFERENCE.len() + KEY_DIGITS)?;
    Some((reference, ListKey(u128::from_str_radix(&reference[REFERENCE.len()..], 16).ok()?)))
}

/// What an action does, for the audit log.
pub fn describe(action: &SuppressionAction) -> String {
    match action {
        SuppressionAction::Suppress(cause, scope) => format!("suppressed for {scope} ({})", cause.name()),
        SuppressionAction::Lift(causes, scope) => {
            let cause = if let [only] = causes[..] { only.name() } else { "every cause" };
            format!(
                "lifted for {} ({cause})",
                scope.as_ref().map_or_else(|| "every scope".to_owned(), ToString::to_string)
            )
        }
    }
}
