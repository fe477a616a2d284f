//! The nodes' responses to a step of the test clock.

use baton_management::cluster::test_clock::check_responses;
use baton_model::ids::NodeId;
use baton_ports::errors::ClusterError;
use baton_ports::routing::PeerNode;
use baton_rpc::forward::PeerError;
use baton_rpc::forward::fan_out::NodeResponse;
use baton_rpc::status::RpcError;

#[test]
fn a_step_tolerates_unreachable_nodes_but_not_refusals() {
    let node = PeerNode { node: NodeId(2), peer_address: String::new(), grpc_address: String::new() };
    let check = |failure: RpcError| check_responses(vec![NodeResponse { node: node.clone(), result: Err(failure) }]);
    assert!(
        check(PeerError::Unreachable { node: node.node, address: String::new(), reason: String::new() }.into()).is_ok()
    );
    assert!(check(ClusterError::refused("no test clock").into()).is_err());
}
