//! Tests when a node without a leader can know that it has every write.

use super::*;

/// Each character is a voter: `=` has the same last entry as this node, `<` an earlier one, `>` a later one, and `t` an
/// earlier index of a later term. `l` follows a leader, `?` runs the last release, and `-` does not respond.
#[test]
fn half_of_the_voters_must_have_no_leader_and_no_later_entry() {
    const LAST: (u64, u64) = (3, 10);
    let response = |voter| {
        let last_entry = match voter {
            '-' => return None,
            '?' => None,
            '<' => Some((3, 9)),
            '>' => Some((3, 11)),
            't' => Some((4, 9)),
            _ => Some(LAST),
        };
        Some(GroupConfirmation { has_quorum: voter == 'l', last_entry, ..GroupConfirmation::default() })
    };
    let certain = ["=", "=-", "==-", "=<-", "==--", "===--"];
    let uncertain = ["", "-", "=--", "==---", "=>-", "=t-", "=l-", "=?-", "==l"];
    for voters in certain.into_iter().chain(uncertain) {
        let responses: Vec<_> = voters.chars().map(response).collect();
        assert_eq!(rules_out_other_writes(LAST, &responses), certain.contains(&voters), "{voters}");
    }
}
