//! Sets kill switches, which pause the messages and steps of a journey, of a channel or of everything.

use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::profile::SendingPause;
use baton_model::text_id::{ChannelId, JourneyId};
use baton_model::time::saturating_add;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;
use super::balancer::{parse_duration, parse_reason};

impl ClusterService {
    pub(super) async fn set_kill_switch_here(
        &self,
        request: pb::SetKillSwitchRequest,
        by: &AuditActor,
    ) -> Result<pb::KillSwitches, RpcError> {
        let pb::SetKillSwitchRequest { scope, off, reason, duration_ms, .. } = request;
        let scope = match scope {
            Some(pb::set_kill_switch_request::Scope::Journey(id)) => {
                KillSwitchScope::Journey(JourneyId::new(&id).map_err(|error| invalid_field("journey", error))?)
            }
            Some(pb::set_kill_switch_request::Scope::Channel(id)) => {
                KillSwitchScope::Channel(ChannelId::new(&id).map_err(|error| invalid_field("channel", error))?)
            }
            Some(pb::set_kill_switch_request::Scope::Everything(true)) => KillSwitchScope::Everything,
            _ => return Err(invalid_field("scope", "is required: specify a journey, a channel or `everything`").into()),
        };
        let on = if off { None } else { Some(parse_reason(reason)?) };
        let duration = (!off && duration_ms != 0).then(|| parse_duration(duration_ms)).transpose()?;
        let owner = by.owner()?;
        let now = self.clock.now();
        let off = if on.is_some() { "" } else { " --off" };
        let call = AuditedCall::new(format!("kill-switch {scope}{off}"), by);
        let hold = on.map(|reason| SendingPause {
            by: owner,
            reason,
            since: now,
            until: duration.map(|duration| saturating_add(now, duration)),
        });
        let unknown = self.unknown_scope_reason(&scope);
        let turn = |placing: &mut TopologyUpdate| {
            if let Some(reason) = unknown {
                return Err(ClusterError::Refused { reason });
            }
            if let Some((new, old)) = hold.as_ref().zip(placing.kill_switch(&scope, now).map(|switch| &switch.hold))
                && new.until.is_some_and(|until| old.is_active(until))
                && new.by != old.by
            {
                let by = &old.by;
                let until = old.until.map_or_else(|| "it is resumed".to_owned(), |until| format!("{until:.0}"));
                let reason = format!(
                    "{scope} is already paused by {by} until {until}, which is longer: to shorten that pause, turn the \
                     kill switch off first"
                );
                return Err(ClusterError::Refused { reason });
            }
            placing.set_kill_switch(&scope, hold, now);
            Ok(())
        };
        self.system.administer(call, turn).await?;
        // Read the rows, which are already applied here. The cached topology follows a moment later.
        let read = self.system.read_topology().await;
        let read = read.map_err(ClusterError::unavailable)?;
        let on = read.kill_switches.on.iter().filter(|switch| !read.is_backed_up(switch));
        Ok(pb::KillSwitches { switches: on.map(to_pb).collect() })
    }

    /// Explains why a switch with this scope would pause nothing. Returns `None` if the scope exists.
    fn unknown_scope_reason(&self, scope: &KillSwitchScope) -> Option<String> {
        let definitions = self.definitions.newest();
        let current = definitions.current();
        let known = match scope {
            KillSwitchScope::Everything => true,
            KillSwitchScope::Journey(journey) | KillSwitchScope::Delivery { journey, .. } => {
                current.has_ever_contained(journey)
            }
            KillSwitchScope::Channel(channel) => current.taxonomy.channels.contains_key(channel),
        };
        (!known).then(|| format!("{scope} does not exist: run `baton list` to see the published documents"))
    }
}

pub(super) fn to_pb(switch: &KillSwitch) -> pb::KillSwitch {
    let SendingPause { by, reason, since, until } = &switch.hold;
    // An operator ends a switch for a journey's delivery by turning off that of the journey.
    let (scope, provider) = match &switch.scope {
        KillSwitchScope::Delivery { journey, provider } => {
            (KillSwitchScope::Journey(journey.clone()), provider.clone())
        }
        scope => (scope.clone(), None),
    };
    pb::KillSwitch {
        scope: scope.to_string(),
        provider: provider.unwrap_or_default(),
        automatic: switch.is_automatic(),
        probing: matches!(switch.scope, KillSwitchScope::Delivery { .. }),
        by: by.to_string(),
        reason: reason.clone(),
        since: Some(instant::to_pb(*since)),
        until: until.map(instant::to_pb),
    }
}
