//! Runs the pods of rendered manifests as local processes, with their arguments, environment and volumes.
//!
//! Each pod gets a loopback address in place of `0.0.0.0`, and a directory in front of its mount paths. In a private
//! mount namespace, its `/etc/hosts` has the names that Kubernetes' DNS would serve. With an image, the pod runs in
//! that instead, and its mount paths are the real ones.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use tests::binary::baton;
use tokio::process::Command;

use super::image::ContainerImage;

pub(super) const NAMESPACE: &str = "messaging";

/// The rendered Kubernetes objects of the chart, and the directory for their pods.
pub(super) struct HelmRelease {
    pub(super) directory: PathBuf,
    pub(super) objects: Vec<Value>,
    pub(super) image: Option<ContainerImage>,
}

/// The pods use the chart's fixed ports, so the process id keeps their addresses apart from those of another run.
pub(super) fn address(ordinal: u8) -> Ipv4Addr {
    let [.., high, low] = std::process::id().to_be_bytes();
    Ipv4Addr::new(127, high, low, 10 + ordinal)
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string"))
}

impl HelmRelease {
    pub(super) fn object(&self, kind: &str, name: &str) -> &Value {
        let found = self.objects.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
        found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
    }

    /// The entries of a Secret.
    pub(super) fn secret(&self, name: &str) -> BTreeMap<String, String> {
        let decode = |value| String::from_utf8(BASE64_STANDARD.decode(text(value)).unwrap()).unwrap();
        let data = self.object("Secret", name)["data"].as_object().unwrap();
        data.iter().map(|(key, value)| (key.clone(), decode(value))).collect()
    }

    /// The directory that contains a pod's volumes.
    pub(super) fn root(&self, ordinal: u8) -> PathBuf {
        self.directory.join(format!("pod-{ordinal}"))
    }

    /// Mounts the volumes of a pod template, and returns the command of its container.
    pub(super) fn command(&self, template: &Value, ordinal: u8) -> Command {
        let container = &template["spec"]["containers"][0];
        let root = self.root(ordinal);
        for mount in items(&container["volumeMounts"]) {
            let directory = root.join(&text(&mount["mountPath"])[1..]);
            fs::create_dir_all(&directory).unwrap();
            for volume in items(&template["spec"]["volumes"]).filter(|volume| volume["name"] == mount["name"]) {
                let secret = volume["secret"]["secretName"].as_str().map(|name| self.secret(name));
                for (file, contents) in secret.unwrap_or_default() {
                    fs::write(directory.join(file), contents).unwrap();
                }
                for item in items(&volume["downwardAPI"]["items"]) {
                    let name = text(&item["fieldRef"]["fieldPath"]).split('\'').nth(1).unwrap();
                    fs::write(directory.join(text(&item["path"])), text(&template["metadata"]["annotations"][name]))
                        .unwrap();
                }
            }
        }
        fs::write(root.join("hosts"), self.hosts()).unwrap();
        let local = |value: &str| match value.strip_prefix('/') {
            Some(path) if self.image.is_none() => root.join(path).display().to_string(),
            _ => value.replace("0.0.0.0", &address(ordinal).to_string()),
        };
        let entry_point: Vec<_> = items(&container["command"]).map(text).collect();
        let mut command = if let Some(image) = &self.image {
            let mounts = items(&container["volumeMounts"]).map(|it| (text(&it["mountPath"]), it["readOnly"] == true));
            image.command(&root, &mounts.collect::<Vec<_>>(), &entry_point)
        } else {
            let mut command = Command::new("unshare");
            command.args([
                "--map-root-user",
                "--mount",
                "sh",
                "-ec",
                r#"mount --bind hosts /etc/hosts; exec "$0" "$@""#,
            ]);
            if entry_point.is_empty() {
                command.arg(baton());
            }
            command.args(&entry_point);
            command
        };
        command.args(items(&container["args"]).map(|argument| local(text(argument))));
        let path = format!("{}:/usr/local/bin:/usr/bin:/bin", self.programs().display());
        command.env_clear().env("PATH", path).current_dir(&root).kill_on_drop(true);
        command.envs(self.environment(container, ordinal).into_iter().map(|(name, value)| (name, local(&value))));
        command
    }

    /// Returns a directory in which scripts find the binary under test as `baton`.
    fn programs(&self) -> PathBuf {
        let directory = self.directory.join("bin");
        if !directory.exists() {
            fs::create_dir(&directory).unwrap();
            symlink(fs::canonicalize(baton()).unwrap(), directory.join("baton")).unwrap();
        }
        directory
    }

    fn environment<'c>(&self, container: &'c Value, ordinal: u8) -> Vec<(&'c str, String)> {
        let mut all: Vec<(&str, String)> = Vec::new();
        for variable in items(&container["env"]) {
            let field = &variable["valueFrom"]["fieldRef"];
            let secret = &variable["valueFrom"]["secretKeyRef"];
            let entry = &variable["valueFrom"]["configMapKeyRef"];
            let expand = |value: String, (name, known): &(&str, String)| value.replace(&format!("$({name})"), known);
            let value = match field["fieldPath"].as_str() {
                Some("metadata.name") => Some(format!("baton-{ordinal}")),
                Some(_) => Some(format!("zone-{ordinal}")),
                None if !entry.is_null() => {
                    Some(text(&self.object("ConfigMap", text(&entry["name"]))["data"][text(&entry["key"])]).to_owned())
                }
                None if secret.is_null() => Some(all.iter().fold(text(&variable["value"]).to_owned(), expand)),
                None => self.secret(text(&secret["name"])).remove(text(&secret["key"])),
            };
            assert!(value.is_some() || secret["optional"] == true, "{variable} is missing");
            all.extend(value.map(|value| (text(&variable["name"]), value)));
        }
        all
    }

    fn hosts(&self) -> String {
        let headless = text(&self.object("StatefulSet", "baton")["spec"]["serviceName"]);
        assert_eq!(self.object("Service", headless)["spec"]["publishNotReadyAddresses"], true);
        let pods =
            [0, 1, 2, 3, 4].map(|n| format!("{} baton-{n}.{headless}.{NAMESPACE}.svc.cluster.local\n", address(n)));
        format!("{}{} baton.{NAMESPACE}.svc\n", pods.concat(), address(0))
    }
}
