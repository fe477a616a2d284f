//! Connects to an S3-compatible server, with the same configuration as the AWS tools.
//!
//! Credentials come from the first of: the environment, a web identity, the profile, the container or machine. They are
//! never command-line arguments.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path as File;
use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::path::Path;
use object_store::{Certificate, ClientOptions, ObjectStore, RetryConfig};
use tokio::time::timeout;

use super::container_credentials::ContainerCredentials;
use super::profile::AwsProfile;
use super::store_error::to_backup_error;
use crate::{BackupError, BackupErrorKind};

/// The timeout for transferring one block, which allows for slow connections.
const BLOCK_WAIT_MAX: Duration = Duration::from_mins(2);

/// The timeout for fetching credentials. A machine that has none often does not respond at all.
const CREDENTIALS_WAIT_MAX: Duration = Duration::from_secs(10);

/// The first call gets few retries, because a user is waiting and a wrong address stays wrong.
const FIRST_RETRIES_MAX: usize = 2;

/// How to reach a server.
#[derive(Clone, Default)]
pub struct S3Config {
    /// The URL of a server other than Amazon S3.
    pub s3_endpoint: Option<String>,
    /// The environment, which has secrets.
    pub variables: BTreeMap<String, String>,
}

impl S3Config {
    /// Opens a bucket and probes it once, so that a misconfiguration is reported immediately.
    pub(crate) async fn open(&self, bucket: &str, path: &Path) -> Result<Arc<dyn ObjectStore>, BackupError> {
        // This fails if a provider is already installed, which is harmless because the whole process uses the same one.
        #[expect(
            deprecated,
            reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let variables = &self.variables;
        let builder = self.client_builder(variables, &AwsProfile::read(variables)?)?.with_bucket_name(bucket);
        let server = describe_server(&builder);
        let failed = |error| {
            let failure = to_backup_error(&format!("s3://{bucket}"), &error);
            BackupError { details: vec![server.clone()], ..failure }
        };
        let hasty = RetryConfig { max_retries: FIRST_RETRIES_MAX, ..RetryConfig::default() };
        let first = builder.clone().with_retry(hasty).build().map_err(failed)?;
        let credentials = timeout(CREDENTIALS_WAIT_MAX, first.credentials().get_credential()).await;
        if !matches!(credentials, Ok(Ok(_))) {
            return Err(no_credentials(credentials.ok().and_then(Result::err).map(|error| failed(error).message)));
        }
        first.list_with_delimiter(Some(path)).await.map_err(failed)?;
        let credentials = Arc::clone(first.credentials());
        Ok(Arc::new(builder.with_credentials(credentials).build().map_err(failed)?))
    }

    /// Configures everything but the bucket. The argument overrides the environment, which overrides the profile.
    fn client_builder(
        &self,
        variables: &BTreeMap<String, String>,
        profile: &AwsProfile,
    ) -> Result<AmazonS3Builder, BackupError> {
        let variable = |name: &str| variables.get(name).filter(|value| !value.is_empty());
        let endpoint = self.s3_endpoint.as_ref().or_else(|| variable("AWS_ENDPOINT_URL_S3"));
        let endpoint = endpoint.or_else(|| variable("AWS_ENDPOINT_URL")).or(profile.endpoint.as_ref());
        let is_plain = endpoint.is_some_and(|endpoint| endpoint.starts_with("http://"));
        let mut client = ClientOptions::new().with_timeout(BLOCK_WAIT_MAX).with_allow_http(is_plain);
        if let Some(bundle) = variable("AWS_CA_BUNDLE").or_else(|| profile.get("ca_bundle")) {
            for certificate in certificates(File::new(bundle))? {
                client = client.with_root_certificate(certificate);
            }
        }
        // Not every server implements `DeleteObjects`.
        let mut builder = AmazonS3Builder::new().with_client_options(client).with_disable_bulk_delete(true);
        for (name, value) in variables.iter().filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty()) {
            if let Ok(key) = name.to_ascii_lowercase().parse() {
                builder = builder.with_config(key, value);
            }
        }
        if let Some(metadata) = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT") {
            builder = builder.with_metadata_endpoint(metadata.trim_end_matches('/'));
        }
        if let Some(endpoint) = endpoint {
            builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
        }
        // Object Lock requires a checksum on uploads. Some other servers reject one, so they get it only on request.
        let is_amazon = !has(&builder, AmazonS3ConfigKey::S3Endpoint) && !has(&builder, AmazonS3ConfigKey::Endpoint);
        if is_amazon && !has(&builder, AmazonS3ConfigKey::Checksum) {
            builder = builder.with_checksum_algorithm(Checksum::SHA256);
        }
        if let Some(region) = profile.get("region").filter(|_| !has(&builder, AmazonS3ConfigKey::Region)) {
            builder = builder.with_region(region);
        }
        if !has_credentials(&builder) {
            builder = with_profile_credentials(builder, profile)?;
        }
        // `object_store` handles the other variables of a container, and gives them the same precedence as AWS does.
        if let Some(url) = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
            && !has_credentials(&builder)
            && !has(&builder, AmazonS3ConfigKey::ContainerCredentialsRelativeUri)
            && !has(&builder, AmazonS3ConfigKey::ContainerAuthorizationTokenFile)
        {
            let token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN").cloned();
            builder = builder.with_credentials(Arc::new(ContainerCredentials::new(url.clone(), token)));
        }
        let is_off = variable("AWS_EC2_METADATA_DISABLED").is_some_and(|off| off.eq_ignore_ascii_case("true"));
        if is_off && !has_credentials(&builder) && !has_container(&builder) {
            Err(no_credentials(None))
        } else {
            Ok(builder)
        }
    }
}

/// Adds the profile's credentials, if it has any.
fn with_profile_credentials(
    mut builder: AmazonS3Builder,
    profile: &AwsProfile,
) -> Result<AmazonS3Builder, BackupError> {
    if let Some(key) = profile.unsupported_source() {
        let name = &profile.name;
        let message =
            format!("the AWS profile `{name}` gets its credentials from `{key}`, which only the AWS tools support");
        let advice =
            format!("run `eval \"$(aws configure export-credentials --profile {name} --format env)\"` and try again");
        return Err(BackupError::new(BackupErrorKind::Refused, message, advice));
    }
    let keys = ["aws_access_key_id", "aws_secret_access_key", "aws_session_token"];
    for name in keys.into_iter().chain(["web_identity_token_file", "role_arn", "role_session_name"]) {
        if let (Some(value), Ok(key)) = (profile.get(name), name.parse()) {
            builder = builder.with_config(key, value);
        }
    }
    Ok(builder)
}

/// Describes the server and region for an error, since they may come from a profile that the user has forgotten.
fn describe_server(builder: &AmazonS3Builder) -> String {
    let region = builder.get_config_value(&AmazonS3ConfigKey::Region).unwrap_or_else(|| "us-east-1".to_owned());
    let endpoint = builder.get_config_value(&AmazonS3ConfigKey::S3Endpoint);
    format!("server: {}, region: {region}", endpoint.unwrap_or_else(|| "Amazon S3".to_owned()))
}

fn has(builder: &AmazonS3Builder, key: AmazonS3ConfigKey) -> bool {
    builder.get_config_value(&key).is_some()
}

/// Whether access keys or a web identity are configured.
fn has_credentials(builder: &AmazonS3Builder) -> bool {
    use AmazonS3ConfigKey::{AccessKeyId, RoleArn, SecretAccessKey, WebIdentityTokenFile};
    has(builder, AccessKeyId)
        || has(builder, SecretAccessKey)
        || (has(builder, WebIdentityTokenFile) && has(builder, RoleArn))
}

fn has_container(builder: &AmazonS3Builder) -> bool {
    has(builder, AmazonS3ConfigKey::ContainerCredentialsRelativeUri)
        || has(builder, AmazonS3ConfigKey::ContainerCredentialsFullUri)
}

fn no_credentials(why: Option<String>) -> BackupError {
    let advice = "set `AWS_PROFILE`, or `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, as for the AWS tools";
    let failure = BackupError::new(BackupErrorKind::Refused, "no S3 credentials were found", advice);
    BackupError { details: why.into_iter().collect(), ..failure }
}

fn certificates(bundle: &File) -> Result<Vec<Certificate>, BackupError> {
    let text =
        fs::File::open(bundle).and_then(baton_text::read_bytes).map_err(|error| BackupError::file(bundle, &error))?;
    Certificate::from_pem_bundle(&text).map_err(|error| to_backup_error(&bundle.display().to_string(), &error))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use AmazonS3ConfigKey::{AccessKeyId, MetadataEndpoint, Region, RoleArn, S3Endpoint, SecretAccessKey, Token};

    use super::*;

    const CREDENTIALS: &str = "[default]\naws_access_key_id = file\naws_secret_access_key = hidden\n\
                               [role]\nrole_arn = arn:r\nweb_identity_token_file = /token\n\
                               [vault]\ncredential_process = /usr/bin/vault\n";
    const CONFIG: &str = "[default]\nregion = eu-west-1\nendpoint_url = http://profile:1\n[profile vault]\n";

    /// Configures a client from `variables` and a home directory with `CREDENTIALS` and `CONFIG`.
    fn test_builder(endpoint: Option<&str>, variables: &[(&str, &str)]) -> Result<AmazonS3Builder, BackupError> {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join(".aws")).unwrap();
        fs::write(home.path().join(".aws/credentials"), CREDENTIALS).unwrap();
        fs::write(home.path().join(".aws/config"), CONFIG).unwrap();
        let mut all = BTreeMap::from([("HOME".to_owned(), home.path().display().to_string())]);
        all.extend(variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        S3Config { s3_endpoint: endpoint.map(str::to_owned), ..S3Config::default() }
            .client_builder(&all, &AwsProfile::read(&all)?)
    }

    fn check(variables: &[(&str, &str)], expected: &[(AmazonS3ConfigKey, Option<&str>)]) {
        let builder = test_builder(None, variables).unwrap();
        for (key, value) in expected {
            assert_eq!(builder.get_config_value(key).as_deref(), *value, "{key:?} with {variables:?}");
        }
    }

    #[test]
    fn credentials_come_from_where_the_aws_tools_have_them() {
        check(&[], &[(AccessKeyId, Some("file")), (SecretAccessKey, Some("hidden")), (Region, Some("eu-west-1"))]);
        let keys = [("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b"), ("AWS_SESSION_TOKEN", "c")];
        check(&keys, &[(AccessKeyId, Some("a")), (SecretAccessKey, Some("b")), (Token, Some("c"))]);
        let identity = [("AWS_WEB_IDENTITY_TOKEN_FILE", "/pod"), ("AWS_ROLE_ARN", "arn:pod")];
        check(&identity, &[(AccessKeyId, None), (RoleArn, Some("arn:pod"))]);
        check(&[("AWS_PROFILE", "role")], &[(AccessKeyId, None), (RoleArn, Some("arn:r"))]);
        check(&[("AWS_DEFAULT_REGION", "us-west-2")], &[(Region, Some("us-west-2"))]);
        let metadata = [("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://[::1]:9")];
        check(&metadata, &[(MetadataEndpoint, Some("http://[::1]:9"))]);
    }

    #[test]
    fn endpoint_precedence_is_argument_environment_profile() {
        let check = |argument: Option<&str>, variables: &[(&str, &str)], expected: &str| {
            let builder = test_builder(argument, variables).unwrap();
            assert_eq!(builder.get_config_value(&S3Endpoint).as_deref(), Some(expected), "{argument:?} {variables:?}");
        };
        let both = [("AWS_ENDPOINT_URL", "http://all:1"), ("AWS_ENDPOINT_URL_S3", "http://s3:1")];
        check(Some("http://said:1"), &both, "http://said:1");
        check(None, &both, "http://s3:1");
        check(None, &both[..1], "http://all:1");
        check(None, &[], "http://profile:1");
    }

    #[test]
    fn uploads_to_amazon_have_a_checksum() {
        let checksum = AmazonS3ConfigKey::Checksum;
        let amazon = ("AWS_CONFIG_FILE", "/nowhere");
        check(&[amazon], &[(checksum, Some("sha256"))]);
        check(&[amazon, ("AWS_CHECKSUM_ALGORITHM", "crc64nvme")], &[(checksum, Some("crc64nvme"))]);
        check(&[], &[(checksum, None)]);
    }

    #[test]
    fn missing_credentials_give_advice() {
        let check = |variables: &[(&str, &str)], message: &str, advice: &str| {
            let failure = test_builder(None, variables).unwrap_err();
            assert_eq!((failure.kind, failure.message.as_str()), (BackupErrorKind::Refused, message));
            assert!(failure.advice.contains(advice), "{}", failure.advice);
        };
        let vault =
            "the AWS profile `vault` gets its credentials from `credential_process`, which only the AWS tools support";
        check(&[("AWS_PROFILE", "vault")], vault, "aws configure export-credentials --profile vault --format env");
        let nowhere = [
            ("AWS_SHARED_CREDENTIALS_FILE", "/nowhere"),
            ("AWS_CONFIG_FILE", "/nowhere"),
            ("AWS_EC2_METADATA_DISABLED", "true"),
        ];
        check(&nowhere, "no S3 credentials were found", "`AWS_PROFILE`");
    }

    #[tokio::test]
    async fn a_container_gets_its_credentials_with_the_token_of_the_environment() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = format!("http://{}/", listener.local_addr().unwrap());
        tokio::spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n") {
                    assert!(stream.read_buf(&mut request).await.unwrap() > 0);
                }
                let is_known = String::from_utf8_lossy(&request).contains("authorization: Basic known\r\n");
                let status = if is_known { 200 } else { 401 };
                let body = r#"{"AccessKeyId": "container", "SecretAccessKey": "s", "Token": "t"}"#;
                let response = format!("HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n{body}");
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        #[expect(
            deprecated,
            reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        for (token, expected) in [("Basic known", "container"), ("Basic wrong", "`AWS_CONTAINER_AUTHORIZATION_TOKEN`")]
        {
            let variables = [
                ("AWS_SHARED_CREDENTIALS_FILE", "/nowhere"),
                ("AWS_CONFIG_FILE", "/nowhere"),
                // If the container's variables were ignored, the test would otherwise ask the real machine.
                ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &origin),
                ("AWS_CONTAINER_CREDENTIALS_FULL_URI", &origin),
                ("AWS_CONTAINER_AUTHORIZATION_TOKEN", token),
            ];
            let bucket = test_builder(None, &variables).unwrap().with_bucket_name("shop").build().unwrap();
            let credential = bucket.credentials().get_credential().await;
            let found = credential.map_or_else(|error| error.to_string(), |credential| credential.key_id.clone());
            assert!(found.contains(expected) && !found.contains(token), "{found}");
        }
    }

    #[tokio::test]
    async fn a_machine_with_a_role_needs_no_keys() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let metadata = format!("http://{}/", listener.local_addr().unwrap());
        let serving = tokio::spawn(async move {
            // Imitates EC2's responses: a token, the name of the role, and its credentials.
            let credentials = r#"{"AccessKeyId": "role", "SecretAccessKey": "s", "Token": "t", "Expiration": "2100-01-01T00:00:00Z"}"#;
            for (path, response) in [("latest/api/token", "one"), ("security-credentials/", "r"), ("/r", credentials)] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = vec![0; 4096];
                let count = stream.read(&mut request).await.unwrap();
                let line = String::from_utf8_lossy(&request[..count]).lines().next().unwrap().to_owned();
                assert!(line.ends_with(&format!("{path} HTTP/1.1")), "{line}");
                let head =
                    format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", response.len());
                stream.write_all((head + response).as_bytes()).await.unwrap();
            }
        });
        #[expect(
            deprecated,
            reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let variables = [
            ("AWS_SHARED_CREDENTIALS_FILE", "/nowhere"),
            ("AWS_CONFIG_FILE", "/nowhere"),
            ("AWS_EC2_METADATA_SERVICE_ENDPOINT", &metadata),
        ];
        let bucket = test_builder(None, &variables).unwrap().with_bucket_name("shop").build().unwrap();
        assert_eq!(bucket.credentials().get_credential().await.unwrap().key_id, "role");
        serving.await.unwrap();
    }
}
