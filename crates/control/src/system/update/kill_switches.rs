//! Topology updates for kill switches, which pause a journey, a channel or all sending.
//!
//! After a restore, a *catch-up* decides the events since the backup as of their own time. It therefore needs to know
//! which switches were on in the old cluster.

mod catch_up;

use baton_model::format::DataFormat;
use baton_model::kill_switch::{FORMAT_10_DURATION, KillSwitch, KillSwitchScope, KillSwitches};
use baton_model::profile::SendingPause;
use baton_model::time::saturating_add;
use baton_storage::records::kill_switches_write;
use jiff::Timestamp;

use super::TopologyUpdate;
use crate::system::topology::Topology;

impl Topology {
    /// Returns whether a switch had ended by the time of the restore, and only tells the catch-up what the old cluster
    /// had paused.
    pub fn is_backed_up(&self, switch: &KillSwitch) -> bool {
        let catch_up = self.restoration.as_ref().and_then(|restoration| restoration.catch_up);
        catch_up.zip(switch.hold.until).is_some_and(|(catch_up, until)| until <= catch_up.since)
    }
}

impl TopologyUpdate {
    /// Turns the switch for `scope` on, or off if `pause` is `None`. Like the times in a pause, `now` is customer time,
    /// the time of rules and timers.
    pub fn set_kill_switch(&mut self, scope: &KillSwitchScope, mut pause: Option<SendingPause>, now: Timestamp) {
        if let Some(pause) = pause.as_mut().filter(|_| self.topology.format() < Some(DataFormat::LASTING_KILL_SWITCHES))
        {
            pause.until.get_or_insert(saturating_add(now, FORMAT_10_DURATION));
        }
        let mut switches = self.topology.kill_switches.clone();
        let backed_up: Vec<_> = switches.on.extract_if(.., |switch| self.topology.is_backed_up(switch)).collect();
        if switches.set(scope, pause, now) {
            switches.on.extend(backed_up);
            self.put_kill_switches(switches);
        }
    }

    /// Returns the switch for `scope`, if it is on.
    pub fn kill_switch(&self, scope: &KillSwitchScope, now: Timestamp) -> Option<&KillSwitch> {
        self.topology.kill_switches.on.iter().find(|switch| switch.scope == *scope && switch.hold.is_active(now))
    }

    /// Adds the switches of a backup. A switch that is already on for the same scope takes precedence.
    pub fn restore_kill_switches(&mut self, backed_up: KillSwitches, now: Timestamp) {
        for KillSwitch { scope, hold: pause } in &backed_up.on {
            let is_on_here = self.topology.kill_switches.on.iter().any(|here| here.scope == *scope);
            if !is_on_here && pause.is_active(now) {
                self.set_kill_switch(scope, Some(pause.clone()), now);
            }
        }
        // The restored statistics still have the failures behind the switches that had ended.
        if !backed_up.cleared.is_empty() {
            let mut switches = self.topology.kill_switches.clone();
            for (scope, at) in backed_up.cleared {
                switches.cleared.entry(scope).or_insert(at);
            }
            self.put_kill_switches(switches);
        }
        // The catch-up must not drop messages that the old cluster had paused, even if the switch has expired or is off
        // here.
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
