//! `baton customer import` and `baton event import` with the same file, each into a new node.
//! `BATON_CONTACTS` sets the number of rows.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::ensure;
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use benches::process::read_proc_value;
use tests::caller::TestCaller;

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email}
---
{kind: Topic, id: news, default: unsubscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
";

/// One event for each row, with its traits.
const AS_EVENTS: &str = "--historical --set type=identify --map customer_id=Email --map timestamp=Opt-in \
    --map traits.email=Email --map traits.name=Name --map traits.city=City --map traits.tags=Tags \
    --map traits.status=Status";

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let rows: u32 = std::env::var("BATON_CONTACTS").map_or(Ok(1_000_000), |rows| rows.parse())?;
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let file = tempfile::NamedTempFile::new_in(env!("CARGO_TARGET_TMPDIR"))?;
    write_contacts(file.path(), rows)?;
    let mut out = std::io::stdout();
    writeln!(out, "{rows} rows, {} MiB", file.path().metadata()?.len() >> 20)?;
    let mut rates = Vec::new();
    for (noun, options) in [("event", AS_EVENTS), ("customer", "--by bench")] {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let cluster = LocalCluster::start(LocalClusterConfig {
            directory: Some(directory.path().to_owned()),
            ..LocalClusterConfig::new(&binary, 1)
        })
        .await?;
        let endpoint = cluster.node(1).endpoint();
        TestCaller::new(endpoint.clone()).apply(DOCUMENTS).await;
        let began = Instant::now();
        let mut import = Command::new(&binary)
            .args(["--endpoint", &endpoint, noun, "import"])
            .arg(file.path())
            .args(options.split(' '))
            .stdout(Stdio::null())
            .spawn()?;
        let mut heap_kib = 0_f64;
        while import.try_wait()?.is_none() {
            heap_kib = heap_kib.max(read_proc_value(import.id(), "status", "RssAnon").unwrap_or_default());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        ensure!(import.wait()?.success(), "the import has failed");
        let rate = f64::from(rows) / began.elapsed().as_secs_f64();
        writeln!(out, "{noun} import: {rate:.0} rows per second, at most {:.0} MiB in the command", heap_kib / 1024.0)?;
        rates.push(rate);
    }
    Ok(writeln!(out, "ratio: {:.2}", rates[1] / rates[0])?)
}

fn write_contacts(path: &Path, rows: u32) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create(path)?);
    writeln!(file, "Email,Name,City,Tags,Status,Opt-in")?;
    for number in 0..rows {
        let status = if number % 10 == 0 { "unsubscribed" } else { "subscribed" };
        writeln!(
            file,
            "customer{number}@example.org,Ada {number},Hamburg,\"VIP,Green tea\",{status},2023-04-21T11:16:57Z"
        )?;
    }
    file.flush()
}
