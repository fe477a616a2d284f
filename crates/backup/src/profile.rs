//! The profile of the AWS tools: the sections of `~/.aws/credentials` and `~/.aws/config` that `AWS_PROFILE` names.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use crate::BackupError;

/// The profile used without `AWS_PROFILE`.
const DEFAULT: &str = "default";

/// Credential sources that only the AWS tools support. They take precedence over access keys.
const UNSUPPORTED_SOURCES: [&str; 4] = ["source_profile", "credential_source", "sso_session", "sso_start_url"];

/// Also supported only by the AWS tools, but access keys take precedence over it.
const CREDENTIAL_PROCESS: &str = "credential_process";

/// Keys and values, by section.
type Sections = BTreeMap<String, BTreeMap<String, String>>;

/// The settings of one profile.
#[derive(Default)]
pub(crate) struct AwsProfile {
    pub(crate) name: String,
    keys: BTreeMap<String, String>,
    /// The S3 endpoint, if it is not Amazon's.
    pub(crate) endpoint: Option<String>,
}

impl AwsProfile {
    /// Reads both files. They may be missing unless a profile is named.
    pub(crate) fn read(variables: &BTreeMap<String, String>) -> Result<Self, BackupError> {
        let file = |variable: &str, name: &str| match variables.get(variable) {
            Some(file) => Some(PathBuf::from(file)),
            None => Some(Path::new(variables.get("HOME")?).join(".aws").join(name)),
        };
        let read = |file: Option<PathBuf>| file.map_or(Ok(Sections::new()), |file| read_sections(&file));
        let config = read(file("AWS_CONFIG_FILE", "config"))?;
        let credentials = read(file("AWS_SHARED_CREDENTIALS_FILE", "credentials"))?;
        let wanted = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"].iter().find_map(|name| variables.get(*name));
        let name = wanted.map_or(DEFAULT, String::as_str);
        if wanted.is_some() && !config.contains_key(name) && !credentials.contains_key(name) {
            let advice = "set `AWS_PROFILE` to a profile in ~/.aws/config or ~/.aws/credentials";
            return Err(BackupError::usage(format!("there is no AWS profile `{name}`"), advice));
        }
        Ok(Self::from_sections(name, &config, &credentials))
    }

    fn from_sections(name: &str, config: &Sections, credentials: &Sections) -> Self {
        let mut keys = config.get(name).cloned().unwrap_or_default();
        keys.extend(credentials.get(name).cloned().unwrap_or_default());
        let services = keys.get("services").and_then(|services| config.get(&format!("services {services}")));
        let of_s3 = services.and_then(|services| services.get("s3.endpoint_url"));
        let endpoint = of_s3.or_else(|| keys.get("endpoint_url")).cloned();
        Self { name: name.to_owned(), keys, endpoint }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&String> {
        self.keys.get(key)
    }

    /// Returns the setting, if any, that selects a credential source which only the AWS tools support.
    pub(crate) fn unsupported_source(&self) -> Option<&'static str> {
        let process = (!self.keys.contains_key("aws_access_key_id")).then_some(CREDENTIAL_PROCESS);
        UNSUPPORTED_SOURCES.into_iter().chain(process).find(|key| self.keys.contains_key(*key))
    }
}

fn read_sections(file: &Path) -> Result<Sections, BackupError> {
    match baton_text::read_file(file) {
        Ok(text) => Ok(parse_sections(&text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Sections::new()),
        Err(error) => Err(BackupError::file(file, &error)),
    }
}

/// Reads `[profile name]` as `name`, and a line that is indented below `key =` as `key.inner`.
fn parse_sections(text: &str) -> Sections {
    let mut sections = Sections::new();
    let mut section = String::new();
    let mut above = String::new();
    for line in text.lines() {
        let content = line.split(" #").next().unwrap_or_default().trim();
        if let Some(name) = content.strip_prefix('[').and_then(|rest| rest.split(']').next()) {
            let name = name.trim();
            name.strip_prefix("profile ").unwrap_or(name).trim().trim_matches('"').clone_into(&mut section);
            above.clear();
            sections.entry(section.clone()).or_default();
        } else if let Some((key, value)) = content.split_once('=').filter(|_| !content.starts_with(['#', ';'])) {
            let mut key = key.trim().to_lowercase();
            let value = value.trim().to_owned();
            if line.starts_with([' ', '\t']) && !above.is_empty() {
                key = format!("{above}.{key}");
            } else {
                above = if value.is_empty() { key.clone() } else { String::new() };
            }
            sections.entry(section.clone()).or_default().insert(key, value);
        }
    }
    sections
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const CONFIG: &str = "
# Ours
[default]
region = eu-west-1   # Ireland
[profile shop]
endpoint_url = https://everything.example
services = minio
[profile \"two words\"]
credential_process = /usr/bin/vault
[services minio]
dynamodb =
  endpoint_url = https://tables.example
s3 =
  endpoint_url = https://minio.example:9000
";
    const CREDENTIALS: &str =
        "[default]\naws_access_key_id=A\n[shop]\n  aws_access_key_id = B\n  aws_secret_access_key = s=#c\n";

    #[test]
    fn a_profile_is_read_as_the_aws_tools_read_it() {
        let config = parse_sections(CONFIG);
        let credentials = parse_sections(CREDENTIALS);
        let profile = |name: &str| AwsProfile::from_sections(name, &config, &credentials);
        let get = |profile: &AwsProfile, key: &str| profile.get(key).cloned().unwrap_or_default();
        let default = profile("default");
        assert_eq!((get(&default, "region"), get(&default, "aws_access_key_id")), ("eu-west-1".into(), "A".into()));
        assert_eq!(default.endpoint, None);
        let shop = profile("shop");
        assert_eq!((get(&shop, "aws_access_key_id"), get(&shop, "aws_secret_access_key")), ("B".into(), "s=#c".into()));
        assert_eq!(shop.endpoint.as_deref(), Some("https://minio.example:9000"));
        assert_eq!(profile("two words").unsupported_source(), Some("credential_process"));
    }

    #[test]
    fn named_profile_must_exist() {
        let directory = tempfile::tempdir().unwrap();
        let home = ("HOME".to_owned(), directory.path().display().to_string());
        let read = |profile: Option<&str>| {
            let wanted = profile.map(|profile| ("AWS_PROFILE".to_owned(), profile.to_owned()));
            AwsProfile::read(&[home.clone()].into_iter().chain(wanted).collect()).map(|profile| profile.name)
        };
        assert_eq!(read(None).unwrap(), "default");
        assert_eq!(read(Some("shop")).unwrap_err().message, "there is no AWS profile `shop`");
        fs::create_dir(directory.path().join(".aws")).unwrap();
        fs::write(directory.path().join(".aws/credentials"), CREDENTIALS).unwrap();
        assert_eq!(read(Some("shop")).unwrap(), "shop");
    }
}
