//! The kill switches that pause a journey, a channel or all sending, in the system group (the Raft group for
//! cluster-wide state).
//!
//! Key: kind 0x49 alone. Value: layout version 1, or version 2 (format 11), which adds when automatic switches
//! ended.

use baton_model::kill_switch::{KillSwitch, KillSwitchScope, KillSwitches, LiftedSwitch};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;

use super::cluster::VERSION;
use super::layout::{decode_row, encode_row, layout_enum, layout_struct};
use super::{ReadRowError, key};

const VERSION_CLEARED: u8 = 2;

layout_enum!(KillSwitchScope { 1 => Everything, 2 => Journey(id), 3 => Channel(id), 4 => Delivery { journey, provider } });
layout_struct!(KillSwitch { scope, hold });
layout_struct!(LiftedSwitch { at, until });
layout_struct!(KillSwitches { on, lifted } without { cleared });

/// Returns the write that stores all switches.
pub fn kill_switches_write(switches: &KillSwitches) -> RowWrite {
    let value = if switches.cleared.is_empty() {
        encode_row(VERSION, switches)
    } else {
        encode_row(VERSION_CLEARED, &(switches.clone(), switches.cleared.clone()))
    };
    RowWrite { key: key::prefix(key::RowKind::KillSwitches).into(), value: Some(value) }
}

/// Reads all switches.
pub fn kill_switches(records: &dyn Records) -> Result<KillSwitches, ReadRowError> {
    let key = key::prefix(key::RowKind::KillSwitches);
    read(&key, records.get(&key)?.as_deref())
}

/// Removes the row of the switches from `rows`, such as those of a backup, and decodes it.
pub fn take_kill_switches(rows: &mut Vec<RowWrite>) -> Result<KillSwitches, ReadRowError> {
    let key = key::prefix(key::RowKind::KillSwitches);
    let taken = rows.extract_if(.., |row| row.key == key).filter_map(|row| row.value).last();
    read(&key, taken.as_deref())
}

fn read(key: &[u8], value: Option<&[u8]>) -> Result<KillSwitches, ReadRowError> {
    let switches = match value {
        None => return Ok(KillSwitches::default()),
        Some(value @ [VERSION_CLEARED, ..]) => {
            decode_row(VERSION_CLEARED, value).map(|(switches, cleared)| KillSwitches { cleared, ..switches })
        }
        Some(value) => decode_row(VERSION, value),
    };
    switches.map_err(|cause| ReadRowError::row("kill switches", key, cause))
}
