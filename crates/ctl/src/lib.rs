//! The commands of `baton` that services and operators use. They reach a cluster only through its public gRPC API, so
//! any program can do the same with the definitions in `proto/`. This crate must not depend on the internals of a node.
//!
//! * [`Verb`] lists the commands, each in a file under `verbs/`. A command returns a [`CommandOutput`] or a
//!   [`CliError`].
//! * [`CommandOutput`] is printed as a table, JSON or YAML. [`CliExit`] defines the exit codes.
//! * [`ClusterConnection`] is the client connection to a cluster.
//! * [`display`] formats decisions as text.

mod backup;
mod connection;
mod contexts;
mod credentials;
pub mod display;
mod error;
mod exit;
mod first_context;
mod mcp;
mod output;
mod private_file;
mod process_env;
mod progress_bar;
mod table;
mod verbs;

pub use connection::{ClusterConnection, Endpoints};
pub use contexts::current_context;
pub use credentials::CredentialArgs;
pub use error::CliError;
pub use exit::CliExit;
pub use first_context::FirstContext;
pub use mcp::McpArgs;
pub use output::{CommandOutput, OutputFormat};
pub use process_env::ProcessEnv;
pub use table::table;
pub use verbs::{Verb, documents};
