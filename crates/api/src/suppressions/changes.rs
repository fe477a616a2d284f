//! Adds entries to the suppression list, and lifts them.

use baton_control::suppression::audit::describe;
use baton_control::suppression::new_statement_id;
use baton_model::audit::AuditChange;
use baton_model::suppression::{
    DestinationAddress, SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope,
    SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use jiff::Timestamp;

use super::{RawAddress, SuppressionService};

/// How many of the newest audit entries are searched to see whether an import is already recorded.
const AUDIT_RECENT: usize = 50;

/// The digits of a phone number with its country code (ITU-T E.164).
const DIGITS: std::ops::RangeInclusive<usize> = 5..=15;

/// An entry to add.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NewSuppression {
    pub(super) address: RawAddress,
    pub(super) cause: SuppressionCause,
    /// Which messages the entry suppresses.
    pub(super) scope: SuppressionScope,
    /// When the cause occurred. `None` means now.
    pub(super) at: Option<Timestamp>,
    /// Identifies the statement; `None` for a new one.
    pub(super) id: Option<String>,
    /// A description, for display.
    pub(super) detail: String,
}

/// Which entries to lift.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LiftRequest {
    pub(super) address: RawAddress,
    /// Only those with this cause.
    pub(super) cause: Option<SuppressionCause>,
    /// Only those with this scope.
    pub(super) scope: Option<SuppressionScope>,
    /// A customer who has the address and may not be found by it.
    pub(super) customer: Option<CustomerId>,
    /// Identifies the request; `None` for a new one.
    pub(super) id: Option<String>,
    /// The caller, for the audit log.
    pub(super) by: AuditActor,
    pub(super) reason: String,
}

impl SuppressionService {
    /// Adds an entry, and returns whether it became active.
    pub(super) async fn add_entry(&self, entry: NewSuppression, by: &AuditActor) -> Result<bool, RpcError> {
        let statements =
            self.statements(entry, &new_statement_id(), by).map_err(|message| invalid_field("address", message))?;
        self.audit_list("add", by, self.audit_changes(&statements).await?).await?;
        Ok(self.list.write_statements(statements).await.map_err(ClusterError::from)?.contains(&true))
    }

    /// Lifts entries, and returns whether any was active.
    pub(super) async fn lift_entries(&self, request: LiftRequest) -> Result<bool, ClusterError> {
        let LiftRequest { address, cause, scope, customer, id, by, reason } = request;
        self.check_scope(scope.as_ref())?;
        self.list.catch_up().await?;
        let destinations = self.destinations(&address);
        let id = id.unwrap_or_else(new_statement_id);
        let mut addresses: Vec<_> = destinations.iter().map(|destination| destination.address.clone()).collect();
        // A number may also be listed by the digits that were written. Others with the same national digits are other
        // people's.
        let own = destinations.into_iter().map(|one| DestinationAddress { national_digits: Vec::new(), ..one });
        let found = self
            .list
            .read(move |records, hasher| own.map(|one| hasher.records(records, &one)).collect::<Result<Vec<_>, _>>());
        let found: Vec<SuppressionRecord> = found.await?.into_iter().flatten().collect();
        check_narrow_lift(&found, cause, scope.as_ref())?;
        // What an address inherits through its links is not stored in its record, so only a lift that names it ends it.
        let is_selected = |entry: &&SuppressionEntry| {
            entry.is_retained && cause.is_none_or(|it| it == entry.cause) && scope.iter().all(|it| *it == entry.scope)
        };
        let inherited = found.iter().filter(|record| !record.links.is_empty()).flat_map(|record| &record.entries);
        let inherited: Vec<_> = inherited.filter(is_selected).map(|entry| (entry.cause, entry.scope.clone())).collect();
        addresses.extend(found.into_iter().filter_map(|record| record.address));
        addresses.sort();
        addresses.dedup();
        let action =
            SuppressionAction::Lift(cause.map_or_else(|| SuppressionCause::ALL.to_vec(), |cause| vec![cause]), scope);
        let statement = |address| SuppressionStatement {
            address,
            action: action.clone(),
            at: None,
            id: id.clone(),
            by: by.to_string(),
            detail: reason.clone(),
        };
        let statements: Vec<SuppressionStatement> = addresses.iter().cloned().map(statement).collect();
        self.audit_list("lift", &by, self.audit_changes(&statements).await?).await?;
        let by_name = |lift: &SuppressionStatement| {
            let name = |(cause, scope)| SuppressionAction::Lift(vec![cause], Some(scope));
            Vec::from_iter(
                inherited.iter().cloned().map(|it| SuppressionStatement { action: name(it), ..lift.clone() }),
            )
        };
        let named: Vec<_> = statements.iter().flat_map(by_name).collect();
        let is_turned = self.list.write_statements([named, statements].concat()).await?.contains(&true);
        for address in addresses {
            self.list.notify_lifted(address, customer.clone()).await?;
        }
        Ok(is_turned || !inherited.is_empty())
    }

    /// Builds the statements for a new entry. An error explains why its address could match no recipient.
    pub(super) fn statements(
        &self,
        entry: NewSuppression,
        usual_id: &str,
        by: &AuditActor,
    ) -> Result<Vec<SuppressionStatement>, String> {
        let NewSuppression { address: written, cause, scope, at, id, detail } = entry;
        self.check_scope(Some(&scope)).map_err(|error| error.to_string())?;
        let is_valid = |DestinationAddress { address, .. }: &DestinationAddress| match address.kind {
            ChannelKind::Email => {
                let is_part = |part: &str| !matches!(part, "" | "*") && !part.contains([' ', ',', ';', ':', '@']);
                address.text.split_once('@').is_some_and(|(local, domain)| is_part(local) && is_part(domain))
            }
            ChannelKind::Chat => true,
            _ => address.text.strip_prefix('+').is_some_and(|digits| DIGITS.contains(&digits.len())),
        };
        let destinations = self.destinations(&written);
        if destinations.is_empty() || !destinations.iter().all(is_valid) {
            let instead = "expected one email address, or one phone number with `+` and a country code";
            return Err(format!("`{}` is not a valid address: {instead}", written.text));
        }
        let action = SuppressionAction::Suppress(cause, scope);
        let id = id.unwrap_or_else(|| usual_id.to_owned());
        let statement = |DestinationAddress { address, .. }| SuppressionStatement {
            address,
            action: action.clone(),
            at,
            id: id.clone(),
            by: by.to_string(),
            detail: detail.clone(),
        };
        Ok(destinations.into_iter().map(statement).collect())
    }

    fn check_scope(&self, scope: Option<&SuppressionScope>) -> Result<(), ClusterError> {
        if matches!(scope, Some(SuppressionScope::Purpose(_))) && !self.list.has_authors() {
            return Err(ClusterError::refused("the scope of a purpose needs data format 11: finish the upgrade first"));
        }
        Ok(())
    }

    async fn audit_changes(&self, statements: &[SuppressionStatement]) -> Result<Vec<AuditChange>, ClusterError> {
        let mut changes = Vec::new();
        for statement in statements {
            changes.push(audit_change(statement, &self.list.reference(&statement.address).await?));
        }
        Ok(changes)
    }

    /// Audits an import once instead of per request. A large import has thousands of requests, which would push
    /// everything else out of the audit log.
    pub(super) async fn audit_import(&self, name: &str, by: &AuditActor) -> Result<(), ClusterError> {
        let recent = self.system.audit_entries(None, AUDIT_RECENT).await.map_err(ClusterError::unavailable)?;
        let verb = format!("import {name}");
        let undo = super::audited_call(&format!("undo {name}"), by).action;
        let mut since_undo = recent.iter().take_while(|entry| entry.action != undo);
        if since_undo.any(|entry| entry.by == by.as_str() && entry.action == super::audited_call(&verb, by).action) {
            return Ok(());
        }
        self.audit_list(&verb, by, Vec::new()).await
    }
}

/// A lifted unsubscribe from one topic counts as a subscription to it, which would override an unsubscribe from all
/// topics that stays listed.
fn check_narrow_lift(
    records: &[SuppressionRecord],
    cause: Option<SuppressionCause>,
    scope: Option<&SuppressionScope>,
) -> Result<(), ClusterError> {
    let Some(SuppressionScope::Topic(topic)) =
        scope.filter(|_| cause.is_none_or(|cause| cause == SuppressionCause::Unsubscribe))
    else {
        return Ok(());
    };
    let mut active = records.iter().flat_map(|record| &record.entries).filter(|entry| entry.is_active);
    let wider = active.find(|entry| entry.cause == SuppressionCause::Unsubscribe && entry.scope.is_general());
    wider.map_or(Ok(()), |entry| {
        let reason = format!(
            "the address has also unsubscribed from {scope}, which includes `{topic}`: lift the scope `{scope}` \
             first, or send `Subscription Changed` if the recipient wants only this topic",
            scope = entry.scope
        );
        Err(ClusterError::Refused { reason })
    })
}

fn audit_change(
    SuppressionStatement { address, action, detail, .. }: &SuppressionStatement,
    reference: &str,
) -> AuditChange {
    let detail = detail.replace(&address.text, reference);
    let done = describe(action);
    let after = if detail.is_empty() { done } else { format!("{done}: {detail}") };
    AuditChange { what: format!("{} {reference}", address.kind.name()), before: String::new(), after }
}
