//! Numbers that said stop: the leader of the system group knows best.

use baton_model::catalogue::ChannelKind;
use baton_model::opt_out::{Number, OptOut};
use baton_ports::gateway::OptOutRequest;
use baton_wire::pb::v1 as pb;

use super::MessageService;
use crate::request::{RequestError, check_workspace, instant, owner, wrong};
use crate::status::Failure;
use crate::suppressions::statement_id;

impl MessageService {
    pub(super) async fn opt_out_here(&self, request: pb::GetOptOutRequest) -> Result<pb::OptOut, Failure> {
        let pb::GetOptOutRequest { workspace, channel_type, phone } = request;
        let said = self
            .messages
            .opt_out(number(workspace, &channel_type, &self.messages.completed(&phone).unwrap_or(phone))?)
            .await?;
        Ok(said.map(to_pb).unwrap_or_default())
    }

    pub(super) async fn set_opt_out_here(
        &self,
        request: pb::SetOptOutRequest,
    ) -> Result<pb::SetOptOutResponse, Failure> {
        let pb::SetOptOutRequest { workspace, channel_type, phone, opt_out, id } = request;
        let number = number(workspace, &channel_type, &self.messages.completed(&phone).unwrap_or(phone))?;
        let pb::OptOut { stopped, time, by } =
            opt_out.ok_or_else(|| wrong("opt_out", "is missing: write `stopped` and `by`"))?;
        let request = OptOutRequest {
            number,
            is_stopped: stopped,
            at: instant("opt_out.time", time)?,
            by: owner(&by)?,
            id: statement_id(id)?,
        };
        let (said, changed) = self.messages.set_opt_out(request).await?;
        Ok(pb::SetOptOutResponse { opt_out: Some(to_pb(said)), changed })
    }
}

fn number(workspace: u32, channel_type: &str, phone: &str) -> Result<Number, RequestError> {
    check_workspace(workspace)?;
    let kind = [ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().find(|kind| kind.name() == channel_type);
    let kind = kind.ok_or_else(|| wrong("channel_type", "is none that reaches numbers: write `sms` or `whatsapp`"))?;
    Number::new(kind, phone).ok_or_else(|| wrong("phone", "has no digits: write such as `+4915112345678`"))
}

fn to_pb(OptOut { is_stopped, at, by }: OptOut) -> pb::OptOut {
    pb::OptOut { stopped: is_stopped, time: Some(baton_wire::instant::to_pb(at)), by }
}
