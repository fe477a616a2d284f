//! Records STOP and START for a phone number in the suppression list.

use std::time::Duration;

use baton_control::suppression::new_statement_id;
use baton_control::suppression::statement_from_opt_out;
use baton_governance::destination;
use baton_model::opt_out::{NumberOptOut, OptOutNumber};
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::Owner;
use baton_model::value::Fields;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{self, RequestError, check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::opt_out;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use tokio::time::timeout;

use super::MessageService;
use crate::suppressions::statement_id;

/// How long a write waits for this node's copy to show its result.
const READ_BACK_MAX: Duration = Duration::from_secs(1);

/// A STOP or a START for a phone number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptOutRequest {
    /// The phone number and its type of channel.
    pub number: OptOutNumber,
    /// True for STOP, false for START.
    pub is_stopped: bool,
    /// When it was requested. `None` means now.
    pub at: Option<Timestamp>,
    /// Who requested it.
    pub by: Owner,
    /// An id that stays the same when the request is repeated. `None` for a new statement.
    pub id: Option<String>,
}

impl MessageService {
    pub(super) async fn opt_out_here(&self, request: pb::GetOptOutRequest) -> Result<pb::OptOut, RpcError> {
        let pb::GetOptOutRequest { workspace, channel_type, phone } = request;
        let stored = self.read_opt_out(parse_number(workspace, &channel_type, &self.with_country_code(phone))?).await?;
        Ok(stored.map_or_default(to_pb))
    }

    pub(super) async fn set_opt_out_here(
        &self,
        request: pb::SetOptOutRequest,
        by: &AuditActor,
    ) -> Result<pb::SetOptOutResponse, RpcError> {
        let pb::SetOptOutRequest { workspace, channel_type, phone, opt_out, id } = request;
        let number = parse_number(workspace, &channel_type, &self.with_country_code(phone))?;
        let pb::OptOut { stopped, time, .. } = opt_out.unwrap_or_default();
        let request = OptOutRequest {
            number,
            is_stopped: stopped,
            at: request::parse_optional_timestamp("opt_out.time", time)?,
            by: by.owner()?,
            id: statement_id(id)?,
        };
        let (stored, changed) = self.write_opt_out(request, by).await?;
        Ok(pb::SetOptOutResponse { opt_out: Some(to_pb(stored)), changed })
    }

    /// A national number gets the code of the cluster's default country.
    fn with_country_code(&self, phone: String) -> String {
        self.list.destination(ChannelKind::Sms, &phone, &Fields::new()).and_then(|it| it.corrected).unwrap_or(phone)
    }

    async fn read_opt_out(&self, number: OptOutNumber) -> Result<Option<NumberOptOut>, ClusterError> {
        let of_system = self.read_from_system(number.clone()).await?;
        self.list.catch_up().await?;
        let mut record = self.list.record(destination::international(number.kind(), number.digits())).await?;
        if let Some(stored) = of_system {
            record.apply(&statement_from_opt_out(&number, stored), self.clock.now());
        }
        let entry = record.entry(SuppressionCause::Stop, &SuppressionScope::Everything);
        Ok(entry.map(|entry| NumberOptOut { is_stopped: entry.is_active, at: entry.at, by: entry.by.clone() }))
    }

    async fn write_opt_out(
        &self,
        request: OptOutRequest,
        actor: &AuditActor,
    ) -> Result<(NumberOptOut, bool), ClusterError> {
        let OptOutRequest { number, is_stopped, at, by, id } = request;
        let address = destination::international(number.kind(), number.digits());
        let action = SuppressionAction::from_keyword(is_stopped);
        let id = id.unwrap_or_else(new_statement_id);
        let by = by.to_string();
        let stated = NumberOptOut { is_stopped, at: at.unwrap_or_else(|| self.clock.now()), by: by.clone() };
        let statement = SuppressionStatement { address: address.clone(), action, at, id, by, detail: String::new() };
        self.list.audit_lifts(std::slice::from_ref(&statement), Some(actor)).await?;
        let has_changed = self.list.write_statements(vec![statement]).await?.contains(&true);
        if !is_stopped {
            self.list.notify_lifted(address, None).await?;
        }
        // The write is done. If this call failed now, its repetition would report no change, and the keyword would not
        // be confirmed.
        let stored = timeout(READ_BACK_MAX, self.read_opt_out(number)).await.ok().and_then(Result::ok).flatten();
        Ok((stored.unwrap_or(stated), has_changed))
    }

    /// Reads an opt-out that has not been migrated to the list yet.
    async fn read_from_system(&self, number: OptOutNumber) -> Result<Option<NumberOptOut>, ClusterError> {
        self.system.read(move |records| opt_out(records, &number)).await.map_err(ClusterError::unavailable)
    }
}

fn parse_number(workspace: u32, channel_type: &str, phone: &str) -> Result<OptOutNumber, RequestError> {
    check_workspace(workspace)?;
    let kind = [ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().find(|kind| kind.name() == channel_type);
    let kind = kind.ok_or_else(|| {
        invalid_field("channel_type", "must be a channel type that uses phone numbers: expected `sms` or `whatsapp`")
    })?;
    OptOutNumber::new(kind, phone)
        .ok_or_else(|| invalid_field("phone", "contains no digits: expected a phone number such as `+4915112345678`"))
}

fn to_pb(NumberOptOut { is_stopped, at, by }: NumberOptOut) -> pb::OptOut {
    pb::OptOut { stopped: is_stopped, time: Some(instant::to_pb(at)), by }
}
