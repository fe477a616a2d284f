//! What nodes tell each other of their disks and rows.

use baton_model::ids::{NodeId, ShardId};

use super::{CLUSTER, PeerPort, channels};
use crate::peer::checksum::checksum;
use crate::peer::recall::{RecallRequest, Recalled, recall};

#[tokio::test]
async fn a_node_tells_what_its_rows_come_to_and_what_it_remembers() {
    let port = PeerPort::start();
    let peers = channels(CLUSTER);
    let address = port.address.to_string();
    assert_eq!(checksum(&peers, &address, ShardId(2), 5).await, Ok(Some([7; 32])));
    assert_eq!(checksum(&peers, &address, ShardId(2), 0).await, Ok(None), "its rows have gone on");
    let asked = RecallRequest { from: NodeId(1), to: NodeId(2), known: None };
    assert_eq!(recall(&peers, &address, asked, std::time::Duration::from_secs(5)).await, Some(Recalled::default()));
}
