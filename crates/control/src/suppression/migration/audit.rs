//! Replaces the recipients' addresses that the audit log has up to data format 8 with
//! [references](super::super::audit) to the suppression list, from which they can be erased.

use std::sync::Arc;

use baton_model::audit::AuditChange;
use baton_model::suppression::{CanonicalAddress, SUPPRESSIBLE_KINDS};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_storage::records::audit_write;
use tokio::time::sleep;

use super::{BATCH_SIZE, POLL_INTERVAL};
use crate::suppression::audit::{REFERENCE_PREFIX, reference_to};
use crate::suppression::{SuppressionError, SuppressionList};

impl SuppressionList {
    /// Rewrites the entries once, when this node leads the system group.
    pub async fn migrate_audit_log(self: Arc<Self>) {
        loop {
            sleep(POLL_INTERVAL).await;
            if self.system.controller_term().is_some() {
                match self.rewrite_audit_log().await {
                    Ok(()) => return,
                    Err(error) => tracing::debug!(%error, "cannot remove addresses from the audit log yet"),
                }
            }
        }
    }

    async fn rewrite_audit_log(&self) -> Result<(), SuppressionError> {
        let mut before = None;
        loop {
            let page = self.system.audit_entries(before, BATCH_SIZE).await.map_err(SuppressionError::new)?;
            let Some(oldest) = page.last() else { return Ok(()) };
            before = Some(oldest.number);
            for mut entry in page {
                let mut is_changed = false;
                for change in &mut entry.changes {
                    let Some((written, address)) = self.find_address(&entry.action, change) else { continue };
                    // Do not create a list record for the address, because it may belong to a customer who is already
                    // erased.
                    let reference = reference_to(self.hasher()?.address(address.kind, &address.text));
                    change.what = change.what.replace(&written, &reference);
                    change.after = change.after.replace(&written, &reference);
                    is_changed = true;
                }
                if is_changed {
                    let mut writer = self.system.writer().await.map_err(SuppressionError::new)?;
                    writer.write(vec![audit_write(&entry)], writer.version()).await.map_err(SuppressionError::new)?;
                }
            }
        }
    }

    /// The readable address in a change, as it is written and in its canonical form.
    fn find_address(&self, action: &str, change: &AuditChange) -> Option<(String, CanonicalAddress)> {
        let (kind, written) = if action.starts_with("suppression ") {
            let (name, written) = change.what.split_once(' ')?;
            (SUPPRESSIBLE_KINDS.into_iter().find(|kind| kind.name() == name)?, written)
        } else {
            let (_, written) = change.what.split_once(" to ").filter(|_| action.starts_with("send-test "))?;
            let is_number = !written.contains(char::is_alphabetic);
            (if written.contains('@') { ChannelKind::Email } else { is_number.then_some(ChannelKind::Sms)? }, written)
        };
        let destination =
            self.destination(kind, written, &Fields::new()).filter(|_| !written.contains(REFERENCE_PREFIX))?;
        Some((written.to_owned(), destination.address))
    }
}
