//! Keeps recipients' addresses out of the audit log.
//!
//! Erased data cannot be removed from the files that hold the audit log, so an audit entry stores only a reference to
//! the address's record in the suppression list. Once an erasure has removed the address from that record, the entry no
//! longer shows it.

use baton_model::audit::AuditRecord;
use baton_model::suppression::{CanonicalAddress, SuppressionAction, SuppressionCause, SuppressionStatement};
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::suppression_list::{self as rows, ListKey};

use super::{SuppressionError, SuppressionList};
use crate::system::audit::AuditedCall;

/// Begins a reference, which continues with the key in [`KEY_DIGITS`] hexadecimal digits.
pub(super) const REFERENCE_PREFIX: &str = "address#";
const KEY_DIGITS: usize = 32;

impl SuppressionList {
    /// Returns the reference that the audit log stores instead of an address. An unlisted address gets a record without
    /// entries.
    pub async fn reference(&self, address: &CanonicalAddress) -> Result<String, SuppressionError> {
        let key = self.hasher()?.address(address.kind, &address.text);
        if self.read(move |records, _| rows::record(records, key)).await?.is_none() {
            self.write(vec![rows::address_only_write(key, address.clone()).into()]).await?;
        }
        Ok(reference_to(key))
    }

    /// Writes an audit entry for each statement (requested change) that will lift a suppression. `by` is `None` if the
    /// recipient made the request.
    pub async fn audit_lifts(
        &self,
        statements: &[SuppressionStatement],
        by: Option<&AuditActor>,
    ) -> Result<(), SuppressionError> {
        let lifts: Vec<_> = statements.iter().filter(|statement| statement.action.is_lift()).collect();
        if !lifts.is_empty() {
            self.catch_up().await?;
        }
        for statement in lifts {
            let SuppressionStatement { address, action, .. } = statement;
            if self.record(address.clone()).await?.apply(statement, self.clock.now()) {
                let call = match by {
                    Some(by) => AuditedCall::new("suppression lift", by),
                    None => AuditedCall::new("suppression resubscribe", &AuditActor::component("recipient")),
                };
                let reference = reference_to(self.hasher()?.address(address.kind, &address.text));
                let subject = format!("{} {reference}", address.kind.name());
                let detail = format!("{} by {}", describe(action), statement.by);
                self.system.record_audit(call, subject, detail).await.map_err(SuppressionError::new)?;
            }
        }
        Ok(())
    }

    /// Replaces the references in entries by their addresses, as far as this node's copy has them.
    pub async fn resolve(&self, mut entries: Vec<AuditRecord>) -> Result<Vec<AuditRecord>, SuppressionError> {
        if entries.iter().flat_map(|entry| &entry.changes).all(|change| find_reference(&change.what).is_none()) {
            return Ok(entries);
        }
        let resolved = self.read(move |records, _| {
            for change in entries.iter_mut().flat_map(|entry| &mut entry.changes) {
                let Some((reference, key)) = find_reference(&change.what) else { continue };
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
    format!("{REFERENCE_PREFIX}{:0KEY_DIGITS$x}", key.0)
}

fn find_reference(text: &str) -> Option<(&str, ListKey)> {
    let reference = text[text.find(REFERENCE_PREFIX)?..].get(..REFERENCE_PREFIX.len() + KEY_DIGITS)?;
    Some((reference, ListKey(u128::from_str_radix(&reference[REFERENCE_PREFIX.len()..], 16).ok()?)))
}

/// Describes an action for the audit log.
pub fn describe(action: &SuppressionAction) -> String {
    match action {
        SuppressionAction::Suppress(cause, scope) | SuppressionAction::Retain(cause, scope) => {
            format!("suppressed for {scope} ({})", cause.name())
        }
        SuppressionAction::OptOut(scope, _) | SuppressionAction::Attribute(scope, ..) => {
            describe(&SuppressionAction::Suppress(SuppressionCause::Unsubscribe, scope.clone()))
        }
        SuppressionAction::TakeBack(scope, _) => {
            describe(&SuppressionAction::Lift(vec![SuppressionCause::Unsubscribe], Some(scope.clone())))
        }
        SuppressionAction::Lift(causes, scope) => {
            let cause = if let [only] = causes[..] { only.name() } else { "every cause" };
            format!(
                "lifted for {} ({cause})",
                scope.as_ref().map_or_else(|| "every scope".to_owned(), ToString::to_string)
            )
        }
    }
}
