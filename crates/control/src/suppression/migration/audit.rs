//! Replaces the addresses that earlier releases wrote into the audit log by [references](super::super::audit).

use std::sync::Arc;

use baton_model::audit::AuditChange;
use baton_model::format::DataFormat;
use baton_model::suppression::{CanonicalAddress, SUPPRESSIBLE_KINDS};
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Fields;
use baton_storage::records::audit_write;
use tokio::time::sleep;

use super::{AT_ONCE, LOOK_EVERY};
use crate::suppression::audit::{REFERENCE, reference_to};
use crate::suppression::{ListError, SuppressionList};

impl SuppressionList {
    /// Rewrites the entries once, when this node leads the system group and no older node can add another.
    pub async fn migrate_audit_log(self: Arc<Self>) {
        loop {
            sleep(LOOK_EVERY).await;
            if self.system.format() >= DataFormat::PERSONAL_OPT_OUTS && self.system.led().is_some() {
                match self.rewrite_audit_log().await {
                    Ok(()) => return,
                    Err(error) => tracing::debug!(%error, "cannot remove addresses from the audit log yet"),
                }
            }
        }
    }

    async fn rewrite_audit_log(&self) -> Result<(), ListError> {
        let mut before = None;
        loop {
            let page = self.system.audit(before, AT_ONCE).await.map_err(ListError::of)?;
            let Some(oldest) = page.last() else { return Ok(()) };
            before = Some(oldest.number);
            for mut entry in page {
                let mut is_changed = false;
                for change in &mut entry.changes {
                    let Some((written, address)) = self.address_in(&entry.action, change) else { continue };
                    // An address without a record may be that of a customer who is already erased, so it gets none.
                    let reference = reference_to(self.hasher()?.address(address.kind, &address.text));
                    change.what = change.what.replace(&written, &reference);
                    change.after = change.after.replace(&written, &reference);
                    is_changed = true;
                }
                if is_changed {
                    let mut writer = self.system.writer().await.map_err(ListError::of)?;
                    writer.write(vec![audit_write(&entry)], writer.version()).await.map_err(ListError::of)?;
                }
            }
        }
    }

    /// The readable address in a change, as it is written and in its canonical form.
    fn address_in(&self, action: &str, change: &AuditChange) -> Option<(String, CanonicalAddress)> {
        let (kind, written) = if action.starts_with("suppression ") {
            let (name, written) = change.what.split_once(' ')?;
            (SUPPRESSIBLE_KINDS.into_iter().find(|kind| kind.name() == name)?, written)
        } else {
            let (_, written) = change.what.split_once(" to ").filter(|_| action.starts_with("send-test "))?;
            let is_number = !written.contains(char::is_alphabetic);
            (if written.contains('@') { ChannelKind::Email } else { is_number.then_some(ChannelKind::Sms)? }, written)
        };
        let destination = self.destination(kind, written, &Fields::new()).filter(|_| !written.contains(REFERENCE))?;
        Some((written.to_owned(), destination.address))
    }
}
