//! Checks the limit on open files before anything is opened. A node that hits it later serves no requests, and makes
//! its shards unavailable too.

use baton_storage::open_files;

use crate::start_error::StartError;

/// Below this a node cannot hold its log, its tables and a few hundred connections.
const NEEDED: u64 = 512;

/// Below this limit, many concurrent clients may use up the file descriptors.
const ADVISED: u64 = 4_096;

/// Raises the limit as far as allowed, and fails if it is still too low.
pub(super) fn raise_limit() -> Result<(), StartError> {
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
