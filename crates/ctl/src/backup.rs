//! The options of the commands that read and write backups.

use std::path::PathBuf;

use baton_backup::{BackupError, BackupErrorKind, IdentityFile, S3Config};

use crate::{CliError, CliExit, ProcessEnv};

/// Options for an S3-compatible server other than Amazon's.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct S3Args {
    /// URL of an S3-compatible server, such as MinIO, SeaweedFS or R2
    ///
    /// Defaults to `AWS_ENDPOINT_URL`, then the AWS profile's endpoint, then Amazon S3.
    #[arg(long, value_name = "URL", value_parser = url)]
    s3_endpoint: Option<String>,
}

impl S3Args {
    pub(crate) fn to_config(&self, process_env: &ProcessEnv) -> S3Config {
        S3Config { s3_endpoint: self.s3_endpoint.clone(), variables: process_env.variables.clone() }
    }
}

fn url(text: &str) -> Result<String, &'static str> {
    let is_url =
        ["http://", "https://"].iter().any(|scheme| text.strip_prefix(scheme).is_some_and(|host| !host.is_empty()));
    if is_url { Ok(text.to_owned()) } else { Err("expected http://host:port or https://host") }
}

/// The option that decrypts a backup.
#[derive(Debug, clap::Args)]
pub(crate) struct IdentityArgs {
    /// The age identity file (from `age-keygen`) that decrypts an encrypted backup
    #[arg(long, value_name = "FILE", env = "BATON_BACKUP_IDENTITY", hide_env_values = true)]
    identity: Option<PathBuf>,
}

impl IdentityArgs {
    pub(crate) fn is_given(&self) -> bool {
        self.identity.is_some()
    }

    pub(crate) fn file(&self) -> IdentityFile {
        IdentityFile(self.identity.clone())
    }
}

impl From<BackupError> for CliError {
    fn from(BackupError { kind, message, details, advice }: BackupError) -> Self {
        let exit = match kind {
            BackupErrorKind::Failed => CliExit::Failed,
            BackupErrorKind::Usage => CliExit::Usage,
            BackupErrorKind::Refused | BackupErrorKind::Damaged => CliExit::Refused,
            BackupErrorKind::NotFound => CliExit::NotFound,
        };
        Self { exit, message, details, advice }
    }
}

#[cfg(test)]
mod tests {
    use super::url;

    #[test]
    fn an_endpoint_needs_a_scheme_and_a_host() {
        assert!(url("minio:9000").is_err() && url("https://").is_err() && url("https://minio").is_ok());
    }
}
