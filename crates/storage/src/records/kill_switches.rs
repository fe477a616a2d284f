//! The kill switches that pause a journey, a channel or all sending, in the system group (the Raft group for
//! cluster-wide state).
//!
//! Key: kind 0x49 alone. Value: layout version 1.

use baton_model::kill_switch::{KillSwitch, KillSwitchScope, KillSwitches, LiftedSwitch};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{VERSION, read_singleton, write};
use super::layout::{layout_enum, layout_struct};
use super::{ReadRowError, key, layout};

layout_enum!(KillSwitchScope { 1 => Everything, 2 => Journey(id), 3 => Channel(id) });
layout_struct!(KillSwitch { scope, hold });
layout_struct!(LiftedSwitch { at, until });
layout_struct!(KillSwitches { on, lifted });

/// Returns the write that stores all switches.
pub fn kill_switches_write(switches: &KillSwitches) -> RowWrite {
    write(key::prefix(key::RowKind::KillSwitches).into(), switches)
}

/// Reads all switches.
pub fn kill_switches(records: &dyn Records) -> Result<KillSwitches, ReadRowError> {
    Ok(read_singleton(records, key::RowKind::KillSwitches, "kill switches")?.unwrap_or_default())
}

/// Removes the row of the switches from `rows`, such as those of a backup, and decodes it.
pub fn take_kill_switches(rows: &mut Vec<RowWrite>) -> Result<KillSwitches, ReadRowError> {
    let key = key::prefix(key::RowKind::KillSwitches);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    let read = taken.map(|value| layout::decode_row(VERSION, &value));
    Ok(read.transpose().map_err(|cause| ReadRowError::row("kill switches", &key, cause))?.unwrap_or_default())
}
