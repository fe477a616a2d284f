//! `baton init`, `test`, `diff` and `validate --offline`, as in `docs/guides/testing.md`.

use std::fs;

use tempfile::TempDir;
use tests::page;
use tokio::process::Command;

use crate::harness::{NodeProcess, baton};

struct Project {
    directory: TempDir,
    endpoint: String,
}

impl Project {
    /// An empty directory, and no node.
    fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap(), endpoint: "unix:missing.sock".to_owned() }
    }

    async fn check(&self, commands: &str, code: i32, expected: &str) {
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg(format!("exec 2>&1\nbaton() {{ '{}' \"$@\"; }}\n{commands}", baton().display()));
        let output = shell.current_dir(&self.directory).env("BATON_ENDPOINT", &self.endpoint).output().await.unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            output.status.code() == Some(code) && words(&text).contains(&words(expected)),
            "{commands}: {}\n{text}",
            output.status
        );
    }

    async fn follow(&self, heading: &str, code: i32) {
        let guide = page::read("docs/guides/testing.md");
        let [("sh", commands), ("text", output)] = page::blocks(page::section(&guide, heading))[..] else {
            panic!("{heading}: expected commands and their output");
        };
        self.check(commands, code, output).await;
    }

    fn write(&self, path: &str, text: &str) {
        fs::write(self.directory.path().join(path), text).unwrap();
    }
}

#[tokio::test]
async fn the_guide_works_as_written() {
    let mut project = Project::new();
    project.follow("Create a project", 0).await;
    for (_, test) in page::blocks(page::section(&page::read("docs/guides/testing.md"), "Write a test")) {
        project.check("cat journeys/*.txt", 0, test).await;
    }
    let node = NodeProcess::start().await;
    node.endpoint().clone_into(&mut project.endpoint);
    project.check("baton diff journeys", 0, "--- /dev/null +++ Journey/welcome").await;
    project.check("baton apply journeys\nbaton event send ada 'Signed Up'", 0, "accepted").await;
    project.check("baton diff journeys --exit-code", 0, "0 documents would change").await;
    project.follow("Read a failure", 7).await;
    project.check("cat junit.xml", 0, r#"tests="1" failures="1""#).await;
    project.check("cat junit.xml", 0, "contains=&quot;Hello Ada&quot;").await;
    project.follow("Review a change", 0).await;
    project.check("baton diff journeys --exit-code", 7, "SEND NOW welcome 1 0 0 0 0").await;
    let pruned = "Journey/welcome would be deleted, and has 1 running enrolment";
    project.check("baton diff journeys/shared.yaml --prune", 0, pruned).await;
    project.check("baton get journey welcome", 0, "for: 2d").await;
}

#[tokio::test]
async fn the_tests_of_the_example_journeys_pass() {
    for directory in [
        "journeys",
        "examples/retargeting",
        "examples/advocacy",
        "examples/conversations",
        "examples/saas",
        "examples/bookings",
        "examples/rewards",
    ] {
        let command = format!("baton test '{}/../{directory}'", env!("CARGO_MANIFEST_DIR"));
        Project::new().check(&command, 0, "passed, 0 failed").await;
    }
}

#[tokio::test]
async fn mistakes_in_templates_are_found_without_a_node() {
    let project = Project::new();
    project.check("baton init\nsed -i s/Hello/Dear/ journeys/welcome.yaml\nbaton test", 7, "Dear Ada").await;
    project.check("sed -i 's/Dear/{{ customer.title }}/' journeys/welcome.yaml\nbaton test", 7, "render_error").await;
    let edit = "sed -i 's/| default/| defualt/' journeys/welcome.yaml";
    project.check(&format!("{edit}\nbaton validate --offline journeys"), 3, "journeys/welcome.yaml:19:").await;
    project.check("baton test --junit reports/junit.xml", 3, "journeys/welcome.yaml:19:").await;
    project.check("cat reports/junit.xml", 0, r#"failures="1""#).await;
}

#[tokio::test]
async fn values_keep_their_types_in_a_file_from_windows() {
    let project = Project::new();
    project.check("baton init", 0, "created").await;
    let test = r#"{kind: Segment, id: tea, rule: "customer.traits.zip == '10115' && customer.traits.likes[0].name == 'green #1'"}
====
identify zip="10115" likes=[{"name": "green #1"}]  # a comment
expect segment tea entered"#;
    project.write("journeys/Types.Test.TXT", &format!("\u{feff}{}", test.replace('\n', "\r\n")));
    project.check("baton test .", 0, "3 tests passed").await;
    let (documents, lines) = test.split_once("====").unwrap();
    let utf16: Vec<_> = format!("\u{feff}{documents}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(project.directory.path().join("tea.yaml"), utf16).unwrap();
    project.write("journeys/other.test.txt", &format!("documents ../tea.yaml{lines}"));
    project.check("baton test", 0, "4 tests passed").await;
}

#[tokio::test]
async fn init_overwrites_nothing_and_a_project_without_tests_fails() {
    let project = Project::new();
    project.check("baton test", 2, "journeys does not exist").await;
    project.write("baton.schema.json", "my own file");
    project.check("baton init\ncat baton.schema.json", 0, "my own file").await;
    project.check("baton init", 3, "already contains files").await;
    project.check("rm journeys/*.txt\nbaton test", 2, "no tests found").await;
}

#[tokio::test]
async fn a_test_runs_against_its_own_documents_which_must_be_valid() {
    let project = Project::new();
    project.check("baton init\nbaton init other\nsed -i s/2d/3d/ other/journeys/welcome.yaml", 0, "created").await;
    project.check("baton test other/journeys/welcome.test.txt", 7, "actual Thu").await;
    project.write("own.test.txt", "{kind: Template, id: broken, text: '{% if %}'}\n====\nexpect nothing");
    project.check("baton test own.test.txt", 2, "also pass the directory").await;
    project.check("baton test journeys own.test.txt", 7, "own.test.txt:1:").await;
}

#[tokio::test]
async fn a_template_with_catalog_items_is_rendered() {
    let project = Project::new();
    project.check("baton init", 0, "created").await;
    let test = r#"{kind: Catalog, id: teas, items: {green: {title: Sencha}}}
---
{kind: Template, id: tea, subject: Tea, vars: {tea: {catalog: teas}}, text: "{{ customer.name }}: {{ vars.tea.title }} {{ vars.tea.uploaded }}"}
---
{kind: Journey, id: tea, category: transactional, entry: {event: Tasted}, steps: [{id: send, message: {channel: email, template: tea, vars: {tea: "'green'"}}}]}
====
identify email=ada@example.org name=Ada
event Tasted
expect send email tea contains="Ada: Sencha""#;
    project.write("journeys/tea.test.txt", test);
    project.check("baton test", 0, "3 tests passed").await;
    project.write("journeys/tea.test.txt", &test.replace(" name=Ada", ""));
    project.check("baton test", 7, "render_error").await;
}
