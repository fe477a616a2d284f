//! Kill switches: written as all that operators change, and kept on every node from there.

mod catch_up;

use baton_model::kill_switch::{KillSwitch, KillSwitchScope, KillSwitches};
use baton_model::profile::SendingPause;
use baton_storage::records::kill_switches_write;
use jiff::Timestamp;

use super::Placing;
use crate::system::topology::Topology;

impl Topology {
    /// Whether the switch had ended by the restore, and is kept only for the catch-up, as a record of what the old cluster held.
    pub fn is_backed_up(&self, switch: &KillSwitch) -> bool {
        let catch_up = self.restoration.and_then(|restoration| restoration.catch_up);
        catch_up.zip(switch.hold.until).is_some_and(|(catch_up, until)| until <= catch_up.since)
    }
}

impl Placing {
    /// Holds messages and steps, or no more. `now` is customer time, as holds are.
    pub fn set_kill_switch(&mut self, scope: &KillSwitchScope, hold: Option<SendingPause>, now: Timestamp) {
        let mut switches = self.topology.kill_switches.clone();
        let backed_up: Vec<_> = switches.on.extract_if(.., |switch| self.topology.is_backed_up(switch)).collect();
        if switches.set(scope, hold, now) {
            switches.on.extend(backed_up);
            self.put_kill_switches(switches);
        }
    }

    /// Adds the switches of a backup. Where one is on already, that one counts.
    pub fn restore_kill_switches(&mut self, backed_up: KillSwitches, now: Timestamp) {
        for KillSwitch { scope, hold } in &backed_up.on {
            let is_on_here = self.topology.kill_switches.on.iter().any(|here| here.scope == *scope);
            if !is_on_here && hold.until.is_none_or(|until| until > now) {
                self.set_kill_switch(scope, Some(hold.clone()), now);
            }
        }
        // The catch-up must not drop what the old cluster held, even if the switch has expired or is turned off here.
        let Some(catch_up) = self.topology.catch_up() else { return };
        let mut switches = self.topology.kill_switches.clone();
        for mut switch in backed_up.on {
            let until = switch.hold.until.map_or(catch_up.since, |until| until.min(catch_up.since));
            switch.hold.until = Some(until);
            if until > catch_up.backup_at.max(switch.hold.since) && !switches.on.contains(&switch) {
                switches.on.push(switch);
            }
        }
        self.put_kill_switches(switches);
    }

    fn put_kill_switches(&mut self, switches: KillSwitches) {
        if self.topology.kill_switches != switches {
            self.writes.push(kill_switches_write(&switches));
            self.topology.kill_switches = switches;
        }
    }
}
