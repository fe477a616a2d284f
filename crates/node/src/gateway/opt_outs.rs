//! STOP and START for a phone number: in the suppression list, or below format 8 in the system group.

use std::time::Duration;

use baton_governance::destination;
use baton_model::format::Format;
use baton_model::opt_out::{Number, OptOut};
use baton_model::suppression::{Action, Cause, Scope, Statement};
use baton_ports::gateway::{ClusterError, OptOutRequest};
use baton_storage::records::{opt_out, opt_out_write};
use tokio::time::timeout;

use super::Gateway;
use super::suppressions::new_id;
use crate::suppression::statement_of_opt_out;

/// How long a write waits for this node's copy to show its result.
const READ_BACK_MAX: Duration = Duration::from_secs(1);

impl Gateway {
    pub(super) async fn read_opt_out(&self, number: Number) -> Result<Option<OptOut>, ClusterError> {
        let of_system = self.opt_out_of_system(number.clone()).await?;
        if !self.list.exists() {
            return Ok(of_system);
        }
        self.list.catch_up().await?;
        let mut record = self.list.record(destination::international(number.kind(), number.digits())).await?;
        if let Some(said) = of_system {
            record.apply(&statement_of_opt_out(&number, said), self.clock.now());
        }
        let entry = record.entry(Cause::Stop, &Scope::Everything);
        Ok(entry.map(|entry| OptOut { is_stopped: entry.is_active, at: entry.at, by: entry.by.clone() }))
    }

    pub(super) async fn write_opt_out(&self, request: OptOutRequest) -> Result<(OptOut, bool), ClusterError> {
        self.check_format(Format::OPT_OUTS).map_err(|error| ClusterError::Refused { reason: error.to_string() })?;
        if !self.list.exists() {
            return self.write_to_system(request).await;
        }
        let OptOutRequest { number, is_stopped, at, by, id } = request;
        let address = destination::international(number.kind(), number.digits());
        let (action, id, by) = (Action::of_keyword(is_stopped), id.unwrap_or_else(new_id), by.to_string());
        let stated = OptOut { is_stopped, at: at.unwrap_or_else(|| self.clock.now()), by: by.clone() };
        let statement = Statement { address: address.clone(), action, at, id, by, detail: String::new() };
        let is_turned = self.list.state(vec![statement]).await?.contains(&true);
        if !is_stopped {
            self.list.tell_lifted(address, None).await?;
        }
        // The write is done. If this call failed now, its repetition would report no change, and the keyword would not be confirmed.
        let said = timeout(READ_BACK_MAX, self.read_opt_out(number)).await.ok().and_then(Result::ok).flatten();
        Ok((said.unwrap_or(stated), is_turned))
    }

    async fn opt_out_of_system(&self, number: Number) -> Result<Option<OptOut>, ClusterError> {
        self.system.read(move |records| opt_out(records, &number)).await.map_err(unavailable)
    }

    async fn write_to_system(&self, request: OptOutRequest) -> Result<(OptOut, bool), ClusterError> {
        let OptOutRequest { number, is_stopped, at, by, .. } = request;
        let mut writer = self.system.writer().await.map_err(unavailable)?;
        if self.system.read_topology().await.map_err(unavailable)?.format() >= Some(Format::SUPPRESSION_LIST) {
            return Err(unavailable("the format of the cluster has just changed"));
        }
        let (known, now) = (self.opt_out_of_system(number.clone()).await?, self.clock.wall_now());
        // Providers tell the time to the second; and what is said now is the newest, whichever node's clock wrote the last.
        if let Some(later) = known.as_ref().filter(|known| at.is_some_and(|at| known.at.as_second() > at.as_second())) {
            return Ok((later.clone(), false));
        }
        let said = OptOut { is_stopped, at: at.map_or(now, |at| at.min(now)), by: by.to_string() };
        let version = writer.version();
        writer.write(vec![opt_out_write(&number, &said)], version).await.map_err(unavailable)?;
        Ok((said, known.is_some_and(|known| known.is_stopped) != is_stopped))
    }
}

fn unavailable(reason: impl std::fmt::Display) -> ClusterError {
    ClusterError::Unavailable { reason: format!("{reason}") }
}
