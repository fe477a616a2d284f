//! Injects process, network and disk faults into three real nodes under load. The nodes are linked through relays, and
//! deliver to a webhook sink.
//!
//! A test runs phases on a [`ClusterFixture`](fixture::ClusterFixture). Each phase starts the load, injects and heals a
//! fault, waits until every shard accepts writes, and stops the load. The clients, the nodes and the sink must then
//! agree. At the end of a test, all replicas must have the same rows. A phase fails if its fault had no effect.
//!
//! A failing test keeps its cluster's directory and prints the path. `cargo test` runs these tests one at a time, and
//! `.config/nextest.toml` specifies which ones nextest runs in parallel.

mod at_most_once;
mod backup;
mod bench;
mod busy_nodes;
mod catching_up;
mod checker;
mod clock;
mod control_plane;
mod deaths;
mod dev;
mod erasure;
mod exactness;
mod failing_provider;
mod file_limit;
mod fixture;
mod full_disk;
mod interrupted_moves;
mod joining;
mod lifecycle;
mod live_edits;
mod load;
mod merge;
mod minority;
mod monitoring;
mod moves;
mod observer;
mod old_disks;
mod operator_session;
mod partitions;
mod quorum;
mod random;
mod readiness;
mod rebuild;
mod rebuild_system;
mod replacement;
mod replicas;
mod restarts;
mod runbooks;
mod secured;
mod splits;
mod stalls;
mod unattended;
mod unreachable_node;
