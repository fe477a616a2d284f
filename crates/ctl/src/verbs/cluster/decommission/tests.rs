//! Tests how the nodes on the command line are found.

use super::*;

#[test]
fn a_node_is_named_by_its_id_address_host_or_first_label() {
    let addresses = ["baton-1.baton.svc:7400", "baton-10.baton.svc:7400", "192.0.2.7:7400", "192.0.2.7:7500"];
    let nodes = (1..).zip(addresses).map(|(id, at)| admin::Node { id, address: at.to_owned(), ..Default::default() });
    let cluster = admin::Cluster { nodes: nodes.collect(), ..Default::default() };
    for (name, expected) in [
        ("2", Ok(2)),
        // Only the cluster knows whether this node was removed or has never existed.
        ("9", Ok(9)),
        ("baton-1", Ok(1)),
        ("baton-10.baton.svc", Ok(2)),
        ("192.0.2.7:7500", Ok(4)),
        ("192.0.2.7", Err(CliExit::Usage)),
        ("baton", Err(CliExit::NotFound)),
        ("baton-1.baton", Err(CliExit::NotFound)),
        ("", Err(CliExit::NotFound)),
    ] {
        assert_eq!(find_node(&cluster, name).map_err(|error| error.exit), expected, "{name}");
    }
}
