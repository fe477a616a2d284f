//! PostgreSQL with the tables and the worker that a good team would write: events, customers, and an outbox that is
//! also the timers.
//!
//! * Events wait for each other: a writer takes what is there, up to a thousand, and commits it as one statement. The
//!   commit is durable before anything is answered (`synchronous_commit=on`).
//! * Senders delete due rows of the outbox with `SKIP LOCKED`, post, and commit: at least once.

mod database;
mod sender;
mod writer;

use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::process::Command;

use anyhow::Context;
use peers_front::{Event, Peer, PeerOptions, Server, SinkClient, User};

use database::{SCHEMA, connect};
use writer::Writers;

/// Debian installs each version in a subdirectory of this one, which is not on the PATH.
const VERSIONS: &str = "/usr/lib/postgresql";

/// Shown if the server cannot be started.
const INSTALL_HINT: &str = "install PostgreSQL (apt-get install postgresql)";

/// The user whom packages make for the server.
const USER: &str = "postgres";

/// Durable like Baton, with more memory than the defaults; nothing listens off loopback.
const SETTINGS: [&str; 9] = [
    "listen_addresses=127.0.0.1",
    "unix_socket_directories=",
    "fsync=on",
    "synchronous_commit=on",
    "full_page_writes=on",
    "wal_compression=on",
    "shared_buffers=1GB",
    "max_wal_size=4GB",
    "checkpoint_timeout=5min",
];

#[derive(Debug)]
struct Postgres {
    writers: Writers,
    has_random_ids: bool,
}

impl Peer for Postgres {
    async fn start(options: &PeerOptions, post: SinkClient) -> anyhow::Result<(Self, Vec<Server>)> {
        let directory = options.data().join("data");
        let user = User::instead_of_root(USER)?;
        if !options.recovers {
            fs::create_dir(&directory)?;
            let mut make = Command::new(program(options, "initdb"));
            make.args(["--auth=trust", "--username=postgres", "--no-sync", "--pgdata"]).arg(&directory);
            if let Some(user) = user {
                user.own(&directory)?;
                user.run(&mut make);
            }
            let made =
                make.current_dir("/").output().with_context(|| format!("initdb does not start; {INSTALL_HINT}"))?;
            anyhow::ensure!(made.status.success(), "initdb: {}", String::from_utf8_lossy(&made.stderr));
        }
        let port = options.server_port(1);
        let mut command = Command::new(program(options, "postgres"));
        command.arg("-D").arg(&directory).arg("-p").arg(port.to_string()).current_dir("/");
        command.args(SETTINGS.iter().flat_map(|setting| ["-c", setting]));
        if let Some(user) = user {
            user.run(&mut command);
        }
        let mut server = Server::start(command, &options.data().join("server.log"), INSTALL_HINT)?;
        server.wait_until(async || connect(port).await.is_ok()).await?;
        connect(port).await?.batch_execute(SCHEMA).await?;
        if options.indexed {
            connect(port).await?.batch_execute(database::INDEX).await?;
        }
        sender::start(port, &post);
        Ok((Self { writers: Writers::start(port), has_random_ids: options.indexed }, vec![server]))
    }

    async fn ingest(&self, mut events: Vec<Event>) -> anyhow::Result<Vec<bool>> {
        if self.has_random_ids {
            // The load generator's ids ascend, so unlike UUIDs they would all go to the last page of the primary key.
            for event in &mut events {
                let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&event.message_id);
                event.message_id = format!("{:012x}{}", hash >> 16, event.message_id);
            }
        }
        self.writers.ingest(events).await
    }
}

/// Returns the path of a program of the newest installed version, unless `--programs` is set.
fn program(options: &PeerOptions, name: &str) -> PathBuf {
    let versions = fs::read_dir(VERSIONS).into_iter().flatten().flatten().map(|version| version.path().join("bin"));
    options.program(name, versions.filter(|directory| directory.join(name).is_file()).max().as_deref())
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    peers_front::run::<Postgres>().await
}
