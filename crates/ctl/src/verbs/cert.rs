//! `baton cert`

use std::path::{Path, PathBuf};

use baton_net::{CertificateAuthority, CertificateFiles, IssueError, IssuedCertificate, NodeCertificates};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use super::duration::parse_duration;
use crate::private_file::{self, PUBLIC_MODE, SECRET_MODE};
use crate::{CliError, CliExit, CommandOutput};

/// The name of the CA's files, without the extension.
const CA_FILE_STEM: &str = "ca";

/// Create certificates without an existing certificate authority.
#[derive(Debug, clap::Subcommand)]
pub enum CertVerb {
    /// Create a certificate authority (CA)
    ///
    /// Writes the certificate `ca.pem`, which nodes and clients need, and the private key `ca.key`, which must stay
    /// secret.
    Ca(CreateCaArgs),
    /// Create or renew a node certificate
    ///
    /// Writes the certificate `HOST.pem` and the private key `HOST.key`.
    Node(NodeCertificateArgs),
}

/// Create a certificate authority.
#[derive(Debug, clap::Args)]
pub struct CreateCaArgs {
    /// Directory to write the files to
    #[arg(long, value_name = "DIR", default_value = "certs")]
    dir: PathBuf,
    /// Validity period of the certificate
    #[arg(long = "for", value_name = "DURATION", default_value = "3650d", value_parser = parse_duration)]
    lifetime: SignedDuration,
}

/// Create or renew a node certificate.
#[derive(Debug, clap::Args)]
pub struct NodeCertificateArgs {
    /// All DNS names and IP addresses at which nodes and clients reach the node; the files are named after the first
    #[arg(value_name = "HOST", required = true, value_delimiter = ',')]
    hosts: Vec<String>,
    /// Directory that contains the CA and receives the new files
    #[arg(long, value_name = "DIR", default_value = "certs")]
    dir: PathBuf,
    /// Validity period of the certificate
    #[arg(long = "for", value_name = "DURATION", default_value = "365d", value_parser = parse_duration)]
    lifetime: SignedDuration,
}

impl CertVerb {
    pub(super) fn run(self, now: Timestamp) -> Result<CommandOutput, CliError> {
        match self {
            Self::Ca(verb) => verb.run(now),
            Self::Node(verb) => verb.run(now),
        }
    }
}

impl CreateCaArgs {
    fn run(self, now: Timestamp) -> Result<CommandOutput, CliError> {
        let [certificate, key] = files(&self.dir, CA_FILE_STEM);
        if certificate.exists() || key.exists() {
            let message = format!("{} already contains a CA", self.dir.display());
            return Err(CliError::new(
                CliExit::Refused,
                message,
                "use it with `baton cert node HOST`, or choose another directory with `--dir`",
            ));
        }
        write(&CertificateAuthority::create(now, self.lifetime)?, &certificate, &key)?;
        let [certificate, key] = [certificate, key].map(|file| file.display().to_string());
        let text = format!(
            "Copy {certificate} to every node and client. \
             Keep {key} off the nodes: it can be used to impersonate any of them."
        );
        Ok(CommandOutput::new(json!({"certificate": certificate, "key": key}), text))
    }
}

impl NodeCertificateArgs {
    fn run(self, now: Timestamp) -> Result<CommandOutput, CliError> {
        let [authority, signer] = files(&self.dir, CA_FILE_STEM);
        let advice = "create a CA with `baton cert ca`, or pass its directory with `--dir`";
        let signer = baton_text::read_file(&signer)
            .map_err(|error| CliError { advice: advice.to_owned(), ..CliError::file(&signer, &error) })?;
        let issued = CertificateAuthority::from_key(&signer)?.issue(&self.hosts, now, self.lifetime)?;
        let name = self.hosts[0].replace('*', "any");
        if name.eq_ignore_ascii_case(CA_FILE_STEM) {
            return Err(CliError::usage(
                "the files for this host would overwrite those of the CA",
                "put another host name first",
            ));
        }
        // Test the new pair in a temporary directory, so that a broken pair never replaces a working one.
        let trial = tempfile::tempdir_in(&self.dir).map_err(|error| CliError::file(&self.dir, &error))?;
        let [certificate, key] = files(trial.path(), &name);
        write(&issued, &certificate, &key)?;
        let tried = NodeCertificates::load(CertificateFiles { certificate, key, ca: authority.clone(), host: None });
        tried.map_err(|error| CliError::new(CliExit::Refused, error.to_string(), advice))?;

        let [certificate, key] = files(&self.dir, &name);
        write(&issued, &certificate, &key)?;
        let [certificate, key, authority] = [certificate, key, authority].map(|file| json!(file.display().to_string()));
        let text = format!("[tls]\ncertificate = {certificate}\nkey = {key}\nca = {authority}");
        Ok(CommandOutput::new(json!({"certificate": certificate, "key": key, "authority": authority}), text))
    }
}

fn files(directory: &Path, name: &str) -> [PathBuf; 2] {
    ["pem", "key"].map(|ending| directory.join(format!("{name}.{ending}")))
}

fn write(issued: &IssuedCertificate, certificate: &Path, key: &Path) -> Result<(), CliError> {
    private_file::write(key, &issued.key, SECRET_MODE)?;
    private_file::write(certificate, &issued.certificate, PUBLIC_MODE)
}

impl From<IssueError> for CliError {
    fn from(error: IssueError) -> Self {
        match error {
            IssueError::Host(_) => Self::usage(error.to_string(), ""),
            IssueError::Key(_) | IssueError::Unusable(_) => {
                Self::new(CliExit::Failed, error.to_string(), "use a CA that was created by `baton cert ca`")
            }
        }
    }
}
