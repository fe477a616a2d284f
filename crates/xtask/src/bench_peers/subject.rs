//! The benchmarked systems, their workloads, and how they differ from Baton.

use std::fmt;

/// A verb of `baton bench`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum PeerWorkload {
    Ingest,
    Timers,
    Recovery,
}

impl PeerWorkload {
    pub fn subcommand(self) -> &'static str {
        match self {
            Self::Ingest => "ingest",
            Self::Timers => "timers",
            Self::Recovery => "recovery",
        }
    }
}

impl fmt::Display for PeerWorkload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.subcommand())
    }
}

/// A system under test.
#[derive(Debug)]
pub struct BenchSubject {
    pub name: &'static str,
    /// The program in `benches/peers`, or `None` for Baton itself.
    pub program: Option<&'static str>,
    /// Further options of that program.
    pub options: &'static [&'static str],
    /// The npm package that provides the server, if any.
    pub package: Option<&'static str>,
    /// The number of servers, which all run on this machine.
    pub nodes: u32,
    pub workloads: &'static [PeerWorkload],
    /// Whether it sends messages.
    pub sends: bool,
    /// How its work differs from Baton's.
    pub differences: &'static str,
}

const ALL: &[PeerWorkload] = &[PeerWorkload::Ingest, PeerWorkload::Timers, PeerWorkload::Recovery];

/// All systems, grouped by their number of servers. Each group begins with Baton, its baseline.
pub const SUBJECTS: &[BenchSubject] = &[
    BenchSubject {
        name: "Baton",
        program: None,
        options: &[],
        package: None,
        nodes: 1,
        workloads: ALL,
        sends: true,
        differences: "runs journeys under policies, keeps the order of each customer's events, \
                      can explain each decision",
    },
    BenchSubject {
        name: "PostgreSQL",
        program: Some("peers-postgres"),
        options: &[],
        package: None,
        nodes: 1,
        workloads: ALL,
        sends: true,
        differences: "tables and a worker written for exactly this load: no journeys, no policies, \
                      no order of a customer's events, no explanations",
    },
    BenchSubject {
        name: "PostgreSQL, indexed",
        program: Some("peers-postgres"),
        options: &["--indexed"],
        package: None,
        nodes: 1,
        workloads: ALL,
        sends: true,
        differences: "as above, with an index of events by customer, and random message ids",
    },
    BenchSubject {
        name: "Restate",
        program: Some("peers-restate"),
        options: &[],
        package: Some("@restatedev/restate-server-linux-x64"),
        nodes: 1,
        workloads: ALL,
        sends: true,
        differences: "runs any code, and journals its steps; answers once an event is durable, before it is handled; \
                      takes single events, so a call of 50 becomes 50",
    },
    BenchSubject {
        name: "etcd",
        program: Some("peers-etcd"),
        options: &[],
        package: None,
        nodes: 1,
        workloads: &[PeerWorkload::Ingest],
        sends: false,
        differences: "only keeps the events, each as one entry of its log: no customers, no messages",
    },
    BenchSubject {
        name: "Baton, 3 nodes",
        program: None,
        options: &[],
        package: None,
        nodes: 3,
        workloads: ALL,
        sends: true,
        differences: "as above, on three replicas",
    },
    BenchSubject {
        name: "etcd, 3 nodes",
        program: Some("peers-etcd"),
        options: &[],
        package: None,
        nodes: 3,
        workloads: &[PeerWorkload::Ingest],
        sends: false,
        differences: "as above, on three replicas",
    },
];

/// Lists the systems, for the error when `--only` matches none.
pub fn names() -> String {
    SUBJECTS.iter().map(|subject| subject.name).collect::<Vec<_>>().join(", ")
}
