//! Kill switches: written as all that operators change, and kept on every node from there.

mod catch_up;

use baton_model::kill_switch::{KillSwitch, KillSwitches, Scope};
use baton_model::profile::Pause;
use baton_storage::records::kill_switches_write;
use jiff::Timestamp;

use super::Placing;

impl Placing {
    /// Holds messages and steps, or no more. `now` is customer time, as holds are.
    pub(crate) fn set_kill_switch(&mut self, scope: &Scope, hold: Option<Pause>, now: Timestamp) {
        if self.topology.kill_switches.set(scope, hold, now) {
            self.writes.push(kill_switches_write(&self.topology.kill_switches));
        }
    }

    /// Adds the switches of a backup. Where one is on already, that one counts.
    pub(crate) fn restore_kill_switches(&mut self, switches: KillSwitches, now: Timestamp) {
        for KillSwitch { scope, hold } in switches.on {
            let is_on_here = self.topology.kill_switches.on.iter().any(|here| here.scope == scope);
            if !is_on_here && hold.until.is_none_or(|until| until > now) {
                self.set_kill_switch(&scope, Some(hold), now);
            }
        }
    }
}
