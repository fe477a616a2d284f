//! The command-line options that all peers share.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;

/// The data's subdirectory of `--folder`. Only this subdirectory is ever deleted.
const DATA: &str = "peer";

/// A peer's ports and directories. They stay the same after a crash.
#[derive(Debug, Clone, clap::Args)]
pub struct PeerOptions {
    /// Where `baton bench` calls, on loopback; the ports after it are for the servers
    #[arg(long)]
    pub port: u16,
    /// Where messages are posted
    #[arg(long, value_name = "URL")]
    pub sink: String,
    /// Directory for the data; its subdirectory `peer` is emptied at the start
    #[arg(long, value_name = "FOLDER")]
    folder: PathBuf,
    /// Where the programs of the server are, if they are not where a package puts them
    #[arg(long, value_name = "FOLDER")]
    pub programs: Option<PathBuf>,
    /// Servers that replicate to each other
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub nodes: u16,
    /// Index events by customer, and store them under random ids (PostgreSQL only)
    #[arg(long)]
    pub indexed: bool,
    /// Keep the data, because this is a restart after a crash
    #[arg(long, hide = true)]
    pub recovers: bool,
}

impl PeerOptions {
    /// Creates the data directory, and empties it unless this is a restart after a crash.
    pub(crate) fn prepare(&mut self) -> anyhow::Result<()> {
        let data = self.folder.join(DATA);
        if !self.recovers && data.exists() {
            fs::remove_dir_all(&data).with_context(|| format!("{} cannot be emptied", data.display()))?;
        }
        fs::create_dir_all(&data).with_context(|| format!("{} cannot be made", data.display()))?;
        // Paths must be absolute, because servers may run in other working directories.
        self.folder = self.folder.canonicalize()?;
        if let Some(programs) = &mut self.programs {
            *programs = programs.canonicalize().with_context(|| format!("there is no {}", programs.display()))?;
        }
        Ok(())
    }

    /// One of the ports for the servers: 1 is the first.
    pub fn server_port(&self, number: u16) -> u16 {
        self.port + number
    }

    /// Returns the data directory.
    pub fn data(&self) -> PathBuf {
        self.folder.join(DATA)
    }

    /// Returns the path of a server program: in `--programs`, or else in `usual`, or else on the PATH.
    pub fn program(&self, name: &str, usual: Option<&Path>) -> PathBuf {
        self.programs.as_deref().or(usual).map_or_else(|| name.into(), |directory| directory.join(name))
    }
}
