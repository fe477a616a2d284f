//! Tests backups and exports against SeaweedFS, a real S3-compatible server from conda-forge, over TLS. Incomplete and
//! damaged backups must be detected.

pub(crate) mod disaster;
mod strict_proxy;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Output, Stdio};

use baton_local_cluster::ReservedPort;
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::binary::baton;
use tests::caller::TestCaller;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};

use crate::Skipped;
use crate::harness::{NodeProcess, accepted, apply, eventually, track};

const SECRET: &str = "of-baton-and-nobody-else";

/// The server's users: an administrator and a read-only guest.
const USERS: &str = r#"{"identities": [
    {"name": "baton", "credentials": [{"accessKey": "baton", "secretKey": "of-baton-and-nobody-else"}], "actions": ["Admin"]},
    {"name": "guest", "credentials": [{"accessKey": "guest", "secretKey": "of-a-guest"}], "actions": ["Read", "List"]}
]}"#;

const DOCUMENTS: &str = "
kind: Journey
id: notes
category: transactional
entry: {event: Wrote}
steps:
  - {id: stay, delay: {for: 30d}}
";

/// More than fits into one request to the server.
const EVENTS: usize = 400;
const NOTE_BYTES: usize = 30_000;

pub(crate) async fn a_backup_in_a_bucket_comes_back_whole() -> Result<String, Skipped> {
    let server = S3Server::start().await?;
    let node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    let customers = neighbours(&node).await;
    for events in (0..EVENTS).collect::<Vec<_>>().chunks(50) {
        accepted(node.connection(), events.iter().map(|number| wrote(&customers, *number)).collect()).await;
    }

    let mut undecided = server.command(&node, &["backup", "s3://shop/baton"]);
    let refused = undecided.env_remove("BATON_BACKUP_RECIPIENT").output().await.unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("--recipient: s3://shop/baton/"), "{refused:?}");
    let first = server.run_json(&node, &["backup", "s3://shop/baton"], 0).await;
    let parts = first["backup"]["parts"].as_array().unwrap().iter();
    let (bytes, largest) = parts.map(|part| (part["bytes"].as_u64(), part["file"].as_str().unwrap())).max().unwrap();
    assert!(bytes > Some(8 << 20), "it goes there in several requests: {bytes:?}");
    let second = server.run_json(&node, &["backup", "s3://shop/baton"], 0).await;
    assert_eq!(second["unchanged"], 4);
    let verified = server.run_json(&node, &["backup", "verify", "s3://shop/baton"], 0).await;
    assert_eq!((&verified["place"], &verified["damaged"]), (&second["place"], &json!([])));

    server.interrupt_backup(&node).await;
    let another = NodeProcess::start().await;
    let restored = server.run_json(&another, &["restore", "s3://shop/baton"], 0).await;
    assert_eq!((&restored["place"], &restored["decides"]), (&second["place"], &json!(true)));
    TestCaller::new(another.endpoint().to_owned()).release().await;
    let duplicates = count_duplicates(&another, &customers).await;
    assert_eq!(duplicates, EVENTS, "every event is known");

    let kept = server.run_json(&node, &["backup", "s3://shop/baton", "--keep", "1"], 0).await;
    let listed = server.run_json(&node, &["backup", "list", "s3://shop/baton"], 0).await;
    assert_eq!(listed["backups"].as_array().unwrap().len(), 1, "{listed}");

    let damaged = format!("{}/{largest}", kept["place"].as_str().unwrap());
    server.damage(&damaged).await;
    let verified = server.run_json(&node, &["backup", "verify", "s3://shop/baton"], 7).await;
    assert!(verified["damaged"][0].as_str().unwrap().starts_with(&format!("{damaged} is damaged")), "{verified}");

    server.behind_a_strict_proxy(&node).await;
    server.check_access_denied(&node).await;
    assert!(!node.log().contains(SECRET) && !another.log().contains(SECRET));
    Ok(format!("{largest}, {} bytes, went there and came back", bytes.unwrap_or_default()))
}

pub(crate) async fn an_export_has_each_event_once() -> Result<String, Skipped> {
    let server = S3Server::start().await?;
    let node = NodeProcess::start().await;
    let customers = ["ada", "ben"].map(str::to_owned);
    let args = ["export", "s3://shop/export", "--part-mib", "1"];
    for first in [0, 100] {
        accepted(node.connection(), (first..first + 100).map(|number| wrote(&customers, number)).collect()).await;
        let runs: [Output; 2] = tokio::join!(server.run(&node, &args), server.run(&node, &args)).into();
        assert!(runs.iter().all(|run| matches!(run.status.code(), Some(0 | 5))), "{runs:?}");
    }
    accepted(node.connection(), vec![wrote(&customers, 200)]).await;
    let (endpoint, _proxy) = strict_proxy::start(server.plain).await;
    let mut with_conflicts = server.command(&node, &args);
    let output = with_conflicts
        .args(["--s3-endpoint", &endpoint])
        .env("AWS_CHECKSUM_ALGORITHM", "sha256")
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(server.run_json(&node, &args, 0).await["rows"]["events"], 0);
    let url = format!("http://127.0.0.1:{}/buckets/shop/export/events", server.filer);
    let download = format!("curl --silent --fail --noproxy '*' '{url}/00000000[01-20].jsonl.gz' | gzip -d");
    let rows = crate::shell::run(server.directory.path(), &download).await;
    assert_eq!((rows.lines().count(), rows.lines().collect::<BTreeSet<_>>().len()), (201, 201));
    Ok("competing runs and conflicts wrote each event once".to_owned())
}

/// Returns two customers of one shard, because one customer's data would fit into a single request.
async fn neighbours(node: &NodeProcess) -> [String; 2] {
    let names = ["ada", "ben", "cleo", "dan", "eve"];
    let events = names.iter().map(|name| track(name, "first", "Wrote", &json!({}))).collect();
    let shards: Vec<u32> = accepted(node.connection(), events).await.iter().map(|position| position.shard).collect();
    let neighbour =
        |one: usize| Some([names[one], names[shards[..one].iter().position(|shard| *shard == shards[one])?]]);
    (0..names.len()).find_map(neighbour).expect("there are four shards").map(str::to_owned)
}

/// Builds an event with an incompressible note.
fn wrote(customers: &[String; 2], number: usize) -> baton_wire::pb::v1::Event {
    let mut rng = fastrand::Rng::with_seed(number as u64);
    let letters = std::iter::repeat_with(|| rng.char(' '..='~'));
    let note: String = letters.take(NOTE_BYTES).collect();
    track(&customers[number % 2], &format!("note-{number}"), "Wrote", &json!({"note": note}))
}

/// How many of the events are known already.
async fn count_duplicates(node: &NodeProcess, customers: &[String; 2]) -> usize {
    let repeat = |number: usize| track(&customers[number % 2], &format!("note-{number}"), "Wrote", &json!({}));
    let mut answers = Vec::new();
    // A call takes 64 events of one customer.
    for events in (0..EVENTS).map(repeat).collect::<Vec<_>>().chunks(50) {
        answers.extend(crate::harness::ingest(node.connection(), events.to_vec()).await.unwrap());
    }
    let is_known = |answer: &&_| matches!(answer, baton_wire::pb::v1::event_result::Result::Duplicate(_));
    answers.iter().filter(is_known).count()
}

/// A running server. Its directory is also the home directory for CLI commands.
struct S3Server {
    directory: TempDir,
    endpoint: String,
    filer: u16,
    /// The port of the S3 API without TLS.
    plain: u16,
    _process: Child,
    _reserved: Vec<ReservedPort>,
}

impl S3Server {
    async fn start() -> Result<Self, Skipped> {
        let directory = tempfile::Builder::new().prefix("baton-s3-").tempdir().unwrap();
        let is_there = Command::new("weed").arg("version").stdout(Stdio::null()).stderr(Stdio::null()).status().await;
        if is_there.is_err() {
            let how = "micromamba create -p DIR -c conda-forge seaweedfs, and DIR/bin on the PATH";
            return Err(Skipped(format!("there is no SeaweedFS here: {how}")));
        }
        create_certificate(directory.path()).await?;
        fs::write(directory.path().join("users.json"), USERS).unwrap();
        fs::create_dir_all(directory.path().join("data")).unwrap();
        fs::create_dir_all(directory.path().join(".aws")).unwrap();
        let mut reserved = Vec::new();
        let mut port = || reserved.push_mut(ReservedPort::reserve().unwrap()).address().port();
        let master = port();
        let master_grpc = port();
        let filer = port();
        let https = port();
        let plain = port();
        let ports = [
            ("master.port", master),
            ("master.port.grpc", master_grpc),
            ("filer.port", filer),
            ("s3.port.https", https),
            ("filer.port.grpc", port()),
            ("volume.port", port()),
            ("volume.port.grpc", port()),
            ("s3.port", plain),
            ("s3.port.grpc", port()),
            ("s3.port.iceberg", 0),
        ];
        let mut command = Command::new("weed");
        command.args(["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=data", "-filer", "-s3", "-s3.iam=false"]);
        command.args(["-s3.config=users.json", "-s3.cert.file=cert.pem", "-s3.key.file=key.pem"]);
        command.args(["-master.volumeSizeLimitMB=64", "-volume.max=20", "-master.telemetry=false"]);
        command.args(ports.map(|(name, port)| format!("-{name}={port}"))).current_dir(directory.path());
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        let endpoint = format!("https://127.0.0.1:{https}");
        let server =
            Self { endpoint, filer, plain, _process: command.spawn().unwrap(), _reserved: reserved, directory };
        server.profile("baton", SECRET);
        eventually("the bucket is made", async || {
            let master = format!("-master=127.0.0.1:{master}.{master_grpc}");
            let output =
                run_with_input(Command::new("weed").args(["shell", &master]), "s3.bucket.create -name shop\n").await;
            output.contains("created bucket").then_some(())
        })
        .await;
        Ok(server)
    }

    /// Writes the AWS profile with these credentials and the server's endpoint.
    fn profile(&self, user: &str, secret: &str) {
        let file = |name: &str, text: String| fs::write(self.directory.path().join(".aws").join(name), text).unwrap();
        file("config", format!("[default]\nregion = us-east-1\nendpoint_url = {}\n", self.endpoint));
        file("credentials", format!("[default]\naws_access_key_id = {user}\naws_secret_access_key = {secret}\n"));
    }

    /// Builds a `baton` command for the node that uses this AWS profile.
    fn command(&self, node: &NodeProcess, args: &[&str]) -> Command {
        let mut command = Command::new(baton());
        command.args(args).args(["--endpoint", node.endpoint(), "--output", "json"]).env_clear();
        command.env("HOME", self.directory.path()).env("AWS_CA_BUNDLE", self.directory.path().join("cert.pem"));
        command.env("BATON_BACKUP_RECIPIENT", "none").env("AWS_EC2_METADATA_DISABLED", "true").kill_on_drop(true);
        command
    }

    async fn run(&self, node: &NodeProcess, args: &[&str]) -> Output {
        let output = self.command(node, args).output().await.unwrap();
        let printed = [&output.stdout[..], &output.stderr].concat();
        assert!(!String::from_utf8_lossy(&printed).contains(SECRET), "{args:?} tells the secret");
        output
    }

    async fn run_json(&self, node: &NodeProcess, args: &[&str], code: i32) -> Value {
        let output = self.run(node, args).await;
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {printed}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Runs a backup in short slices, and kills it as soon as it has written files.
    async fn interrupt_backup(&self, node: &NodeProcess) {
        let mut command = self.command(node, &["backup", "s3://shop/baton", "--full", "--concurrency", "1"]);
        let mut backup = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let slice = format!("kill -CONT {0} && sleep 0.02 && kill -STOP {0}", backup.id().unwrap());
        loop {
            assert!(Command::new("sh").args(["-c", &slice]).status().await.unwrap().success());
            let listed = self.run_json(node, &["backup", "list", "s3://shop/baton"], 0).await;
            if listed["backups"][0]["whole"] == false {
                return backup.kill().await.unwrap();
            }
            assert_eq!(backup.try_wait().unwrap(), None, "the backup ended before it was killed: {listed}");
        }
    }

    /// Corrupts one byte of a stored file.
    async fn damage(&self, address: &str) {
        let path = address.strip_prefix("s3://").unwrap();
        let url = format!("http://127.0.0.1:{}/buckets/{path}", self.filer);
        let curl = |args: &[&str]| {
            let mut command = Command::new("curl");
            command.args(["--silent", "--fail", "--noproxy", "*"]).args(args).arg(&url);
            command
        };
        let mut bytes = curl(&[]).output().await.unwrap().stdout;
        *bytes.last_mut().unwrap() ^= 1;
        let file = self.directory.path().join("damaged");
        fs::write(&file, &bytes).unwrap();
        let form = format!("file=@{}", file.display());
        assert!(curl(&["--output", "/dev/null", "--form", &form]).status().await.unwrap().success());
    }

    /// With Object Lock the error names the setting, and with it everything works; `--keep` needs no bulk delete.
    async fn behind_a_strict_proxy(&self, node: &NodeProcess) {
        let (endpoint, _proxy) = strict_proxy::start(self.plain).await;
        let args = ["backup", "s3://shop/locked", "--keep", "1", "--s3-endpoint", &endpoint];
        let printed = String::from_utf8(self.run(node, &args).await.stderr).unwrap();
        assert!(printed.contains("try: set `AWS_CHECKSUM_ALGORITHM=sha256`"), "{printed}");
        for _ in 0..2 {
            let output = self.command(node, &args).env("AWS_CHECKSUM_ALGORITHM", "sha256").output().await.unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
        let listed = self.run_json(node, &["backup", "list", "s3://shop/locked"], 0).await;
        assert_eq!(listed["backups"].as_array().unwrap().len(), 1, "{listed}");
        self.run_json(node, &["backup", "verify", "s3://shop/locked"], 0).await;
    }

    /// Asserts that unauthorised and unknown users get an error immediately.
    async fn check_access_denied(&self, node: &NodeProcess) {
        let check = async |args: &[&str], expected: &str| {
            let output = self.run(node, args).await;
            let printed = String::from_utf8(output.stderr).unwrap();
            assert!(!output.status.success() && printed.starts_with(expected), "{args:?}: {printed}");
        };
        check(&["backup", "s3://elsewhere/baton"], "error: s3://elsewhere: NoSuchBucket").await;
        check(&["restore", "s3://shop/nothing"], "error: s3://shop/nothing is not a backup").await;
        self.profile("guest", "of-a-guest");
        check(&["backup", "s3://shop/baton"], "error: s3://shop/baton/").await;
        self.profile("baton", "wrong");
        check(&["backup", "s3://shop/baton"], "error: s3://shop: SignatureDoesNotMatch").await;
    }
}

/// Makes a certificate for this machine's own address.
async fn create_certificate(directory: &Path) -> Result<(), Skipped> {
    let args = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=baton \
                 -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE \
                 -keyout key.pem -out cert.pem";
    let made = Command::new("openssl").args(args.split_whitespace()).current_dir(directory).output().await;
    match made {
        Ok(made) if made.status.success() => Ok(()),
        Ok(made) => Err(Skipped(format!("openssl: {}", String::from_utf8_lossy(&made.stderr).trim()))),
        Err(error) => Err(Skipped(format!("openssl: {error}"))),
    }
}

async fn run_with_input(command: &mut Command, text: &str) -> String {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(text.as_bytes()).await.unwrap();
    String::from_utf8_lossy(&child.wait_with_output().await.unwrap().stdout).into_owned()
}
