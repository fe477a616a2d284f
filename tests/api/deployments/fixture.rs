//! A cluster with its console, and git checkouts that deploy to it.

use std::fs;

use baton_wire::pb::v1 as pb;
use tempfile::TempDir;
use tests::curl::curl;
use tokio::process::Command;

use crate::harness::{NodeProcess, baton};

pub(super) const START: &str = "2026-03-02T09:00:00Z";

#[track_caller]
pub(super) fn has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in:\n{text}");
}

pub(super) struct TestCluster {
    pub(super) node: NodeProcess,
}

impl TestCluster {
    pub(super) async fn start(settings: &str) -> Self {
        Self { node: NodeProcess::with_test_clock(1, START, settings).await }
    }

    pub(super) async fn console_page(&self, page: &str) -> String {
        curl(&[&format!("http://{}/console/{page}", self.node.http())], b"").await.body
    }

    /// Checks and publishes a document with the console's form.
    pub(super) async fn edit_in_console(&self, text: &str) {
        let field = |page: &str, name: &str| {
            let (_, rest) = page.split_once(&format!("name=\"{name}\" value=\"")).unwrap_or_else(|| panic!("{page}"));
            format!("{name}={}", rest.split('"').next().unwrap())
        };
        let url = format!("http://{}/console/publish", self.node.http());
        let form = self.console_page("publish").await;
        let fields = [field(&form, "token"), field(&form, "edited")].join("&");
        let submit =
            async |fields: &str| curl(&[&url, "--data", fields, "--data-urlencode", "text0@-"], text.as_bytes()).await;
        let checked = submit(&fields).await;
        let published = submit(&format!("{fields}&{}", field(&checked.body, "publish"))).await;
        assert_eq!(published.status, 303, "{}", published.body);
    }

    /// Returns the text of a template, if it exists.
    pub(super) async fn template(&self, id: &str) -> Option<String> {
        let request = pb::GetDefinitionRequest { kind: "Template".to_owned(), id: id.to_owned(), ..Default::default() };
        match self.node.connection().definitions().get(request).await {
            Ok(document) => Some(document.into_inner().text),
            Err(status) if status.code() == tonic::Code::NotFound => None,
            Err(status) => panic!("{status}"),
        }
    }
}

/// A working directory of a repository. Its remote is only a name, and is never contacted.
pub(super) struct Checkout {
    directory: TempDir,
    endpoint: String,
}

impl Checkout {
    pub(super) async fn new(cluster: &TestCluster, repository: &str) -> Self {
        Self::with_endpoint(cluster.node.endpoint().to_owned(), repository).await
    }

    pub(super) async fn with_endpoint(endpoint: String, repository: &str) -> Self {
        let checkout = Self { directory: tempfile::tempdir().unwrap(), endpoint };
        checkout.run(&format!("git init -q\ngit remote add origin https://example.com/{repository}.git")).await;
        checkout
    }

    pub(super) fn for_cluster(self, cluster: &TestCluster) -> Self {
        Self { endpoint: cluster.node.endpoint().to_owned(), ..self }
    }

    /// Returns a new checkout with only what a commit has, as a pipeline gets it.
    pub(super) async fn clone_at(&self, commit: &str) -> Self {
        let clone = Self { directory: tempfile::tempdir().unwrap(), endpoint: self.endpoint.clone() };
        let from = self.directory.path().display();
        let remote = format!("git remote set-url origin $(git -C '{from}' config remote.origin.url)");
        clone.run(&format!("git clone -q '{from}' .\ngit checkout -q {commit}\n{remote}")).await;
        clone
    }

    /// Commits all files, and returns the commit.
    pub(super) async fn commit(&self) -> String {
        self.run("git add -A\ngit commit -q --allow-empty -m Change\ngit rev-parse HEAD").await.trim().to_owned()
    }

    pub(super) fn write(&self, path: &str, text: &str) {
        let path = self.directory.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    pub(super) fn read(&self, path: &str) -> String {
        self.try_read(path).unwrap_or_else(|| panic!("there is no {path}"))
    }

    pub(super) fn try_read(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.directory.path().join(path)).ok()
    }

    pub(super) async fn run(&self, commands: &str) -> String {
        self.try_run(commands).await.unwrap_or_else(|output| panic!("{commands}\n{output}"))
    }

    pub(super) async fn refused(&self, commands: &str) -> String {
        self.try_run(commands).await.expect_err(commands)
    }

    /// Runs shell commands, and returns their output. The error is a refusal, and any other failure panics.
    pub(super) async fn try_run(&self, commands: &str) -> Result<String, String> {
        let mut shell = Command::new("bash");
        shell.arg("-ec").arg(format!("exec 2>&1\nbaton() {{ '{}' \"$@\"; }}\n{commands}", baton().display()));
        shell.current_dir(&self.directory).env("BATON_ENDPOINT", &self.endpoint).env("GIT_CONFIG_GLOBAL", "/dev/null");
        for role in ["AUTHOR", "COMMITTER"] {
            shell.env(format!("GIT_{role}_NAME"), "Ada").env(format!("GIT_{role}_EMAIL"), "ada@example.com");
        }
        let output = shell.output().await.unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        match output.status.code() {
            Some(0) => Ok(text),
            Some(3) => Err(text),
            _ => panic!("{commands}: {}\n{text}", output.status),
        }
    }
}
