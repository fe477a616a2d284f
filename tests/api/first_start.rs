//! Tests that a node which is killed during its first start completes its setup on the next.

use crate::harness::{FILE_SINK, NodeProcess};

/// The node is killed once it has created this many files and directories. The early steps are smaller, because the
/// essential files come first.
const FILES: [usize; 8] = [1, 2, 3, 4, 6, 9, 13, 18];

#[tokio::test(flavor = "multi_thread")]
async fn node_recovers_from_a_kill_at_any_point_of_its_first_start() {
    for files in FILES {
        let directory = NodeProcess::directory();
        assert!(NodeProcess::start_and_kill(&directory, files).await, "it serves with fewer than {files} files");
        NodeProcess::start_in(directory, Vec::new(), FILE_SINK).await.kill().await;
    }
}
