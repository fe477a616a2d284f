//! A broker on this machine with one topic or stream, `orders`.

use std::process::Stdio;

use async_nats::jetstream::{self, stream};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

/// The password for NATS.
pub const PASSWORD: &str = "s3cret";

/// Which broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TestBrokerKind {
    /// The one that librdkafka has for tests, run by kcat.
    Kafka,
    /// `nats-server`.
    Nats,
}

/// A running broker, which stops when it is dropped.
pub struct BrokerProcess {
    kind: TestBrokerKind,
    process: Child,
    address: String,
    _directory: TempDir,
}

impl BrokerProcess {
    /// Starts a broker. Kafka retains a few megabytes per partition, and NATS uses `stream`. The error names the
    /// missing program.
    pub async fn start(kind: TestBrokerKind, stream: stream::Config) -> Result<Self, String> {
        Self::start_with(kind, stream, "").await
    }

    /// NATS with that configuration file.
    pub async fn start_nats(configuration: &str) -> Result<Self, String> {
        Self::start_with(TestBrokerKind::Nats, stream::Config::default(), configuration).await
    }

    async fn start_with(kind: TestBrokerKind, stream: stream::Config, configuration: &str) -> Result<Self, String> {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("nats.conf"), format!("debug: false\n{configuration}")).unwrap();
        let (line, before_address) = match kind {
            TestBrokerKind::Kafka => {
                ("kcat -X test.mock.num.brokers=1 -d mock -P -t any -b x:1".to_owned(), "bootstrap.servers=")
            }
            TestBrokerKind::Nats => (
                format!("nats-server -c nats.conf -js -sd . -a 127.0.0.1 -p -1 --user baton --pass {PASSWORD}"),
                "connections on ",
            ),
        };
        let (program, words) = line.split_once(' ').unwrap();
        let mut command = Command::new(program);
        command.args(words.split(' ')).current_dir(&directory).stdin(Stdio::piped()).stderr(Stdio::piped());
        let started = command.kill_on_drop(true).spawn();
        let mut process = started.map_err(|error| format!("{program} does not run: {error}"))?;
        let mut log = BufReader::new(process.stderr.take().unwrap()).lines();
        let address = loop {
            if let Some((_, address)) = log.next_line().await.unwrap().unwrap().split_once(before_address) {
                break address.trim().to_owned();
            }
        };
        tokio::spawn(async move { while let Ok(Some(_)) = log.next_line().await {} });
        let server = Self { kind, process, address, _directory: directory };
        if kind == TestBrokerKind::Nats {
            let config = stream::Config { name: "orders".to_owned(), subjects: vec!["orders.*".to_owned()], ..stream };
            server.jetstream().await.create_stream(config).await.unwrap();
        }
        Ok(server)
    }

    /// Returns the configuration keys for connecting to the broker.
    pub fn connection(&self) -> String {
        let more = match self.kind {
            TestBrokerKind::Kafka => "type = 'kafka'".to_owned(),
            TestBrokerKind::Nats => format!("type = 'nats', user = 'baton', password = '{PASSWORD}'"),
        };
        format!("servers = ['{}'], security = 'plaintext', {more}", self.address)
    }

    /// Returns the part of a `Source` document that reads from this broker, with `more` fields.
    pub fn origin(&self, more: &str) -> String {
        match self.kind {
            TestBrokerKind::Kafka => format!("kafka: {{connection: shop, topic: orders, {more}}}"),
            TestBrokerKind::Nats => format!("nats: {{connection: shop, stream: orders, {more}}}"),
        }
    }

    /// Appends records, each a key and a value of one line.
    pub async fn produce(&self, records: Vec<(String, String)>) {
        if self.kind == TestBrokerKind::Nats {
            let context = self.jetstream().await;
            for some in records.chunks(1_000) {
                let mut acknowledged = Vec::new();
                for (key, value) in some {
                    acknowledged.push(context.publish(format!("orders.{key}"), value.clone().into()).await.unwrap());
                }
                futures::future::try_join_all(acknowledged.into_iter().map(IntoFuture::into_future)).await.unwrap();
            }
            return;
        }
        let mut kcat = Command::new("kcat");
        kcat.args([
            "-P",
            "-b",
            &self.address,
            "-t",
            "orders",
            "-K",
            "|",
            "-z",
            "zstd",
            "-X",
            "enable.idempotence=true",
        ]);
        let mut kcat = kcat.stdin(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        let lines: Vec<String> = records.iter().map(|(key, value)| format!("{key}|{value}\n")).collect();
        kcat.stdin.take().unwrap().write_all(lines.concat().as_bytes()).await.unwrap();
        assert!(kcat.wait().await.unwrap().success());
    }

    /// Appends a NATS message with a header that no client library would send.
    pub async fn produce_with_header(&self, header: &[u8]) {
        let headers = [b"NATS/1.0\r\n", header, b"\r\n\r\n"].concat();
        let mut stream = TcpStream::connect(&self.address).await.unwrap();
        let login = format!(r#"{{"verbose":false,"headers":true,"user":"baton","pass":"{PASSWORD}"}}"#);
        let head = format!("CONNECT {login}\r\nHPUB orders.raw {0} {0}\r\n", headers.len());
        stream.write_all(&[head.as_bytes(), &headers, b"\r\nPING\r\n"].concat()).await.unwrap();
        let mut lines = BufReader::new(stream).lines();
        while lines.next_line().await.unwrap().unwrap() != "PONG" {}
    }

    /// Sends the broker a signal, such as `STOP` or `CONT`.
    pub async fn signal(&self, name: &str) {
        let command = format!("kill -{name} {}", self.process.id().unwrap());
        assert!(Command::new("sh").args(["-c", &command]).status().await.unwrap().success());
    }

    /// A client of NATS.
    pub async fn jetstream(&self) -> jetstream::Context {
        let options = async_nats::ConnectOptions::with_user_and_password("baton".to_owned(), PASSWORD.to_owned());
        jetstream::new(options.connect(&self.address).await.unwrap())
    }
}
