//! The limit on open files, before anything is opened: a node that meets it later serves nobody, and takes its shards with it.

use baton_storage::open_files;

use crate::start_error::StartError;

/// Below this a node cannot hold its log, its tables and a few hundred connections.
const NEEDED: u64 = 512;

/// Below this many clients at once may use them up.
const ADVISED: u64 = 4_096;

/// Raises the limit as far as it goes. Refuses one with which the node would fail.
pub(super) fn allow() -> Result<(), StartError> {
    let files = open_files::raise_limit();
    check(files)?;
    if files < ADVISED {
        tracing::warn!(files, "the open file limit is low: set `ulimit -n 65536`, or LimitNOFILE=65536 in systemd");
    }
    Ok(())
}

fn check(files: u64) -> Result<(), StartError> {
    if files < NEEDED { Err(StartError::OpenFiles { files, needed: NEEDED }) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_that_is_too_low_is_refused_with_the_number_to_set() {
        assert!(check(NEEDED).is_ok());
        let refused = check(NEEDED - 1).unwrap_err().to_string();
        assert!(refused.contains("limit is 511") && refused.contains("`ulimit -n 65536`"), "{refused}");
    }
}
