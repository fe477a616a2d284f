//! The jobs that users wait for: importing, counting, checking, sending to and exporting a list, new and a year old.

mod list;
mod relay;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use benches_core::newsletter::{designed, issue, one_line};

use self::list::{MailingList, Measurement};

const CUSTOMERS: u32 = 2_000;

/// Three a week for a year.
const BROADCASTS: u32 = 150;

/// Short jobs are repeated, because Linux counts CPU time in steps of 10 ms.
const REPEATS: u32 = 10;

/// Measures the node's CPU and the rate of each job.
#[derive(Debug, Clone, clap::Args)]
pub struct JobsBenchmark {
    /// Groups of jobs to run
    #[arg(default_values = ["new", "slots", "aged", "documents", "import"])]
    groups: Vec<JobGroup>,
    /// Another binary, which takes turns with the measured one
    #[arg(long, value_name = "BINARY")]
    against: Option<PathBuf>,
    /// Rounds, of which the median is printed
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Rows of the large import
    #[arg(long, default_value_t = 1_000_000)]
    contacts: u32,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum JobGroup {
    /// A list that was just imported
    New,
    /// A slow relay, with few slots and with many
    Slots,
    /// A list that has had 150 broadcasts
    Aged,
    /// Previews and publishes beside 300 finished broadcasts
    Documents,
    /// A large import
    Import,
}

impl JobsBenchmark {
    pub async fn run(&self, binary: &Path) -> anyhow::Result<()> {
        let mut out = std::io::stdout();
        for group in &self.groups {
            let mut own = Vec::new();
            let mut other = Vec::new();
            for _ in 0..self.rounds {
                own.push(self.measure(*group, binary).await?);
                if let Some(against) = &self.against {
                    other.push(self.measure(*group, against).await?);
                }
            }
            writeln!(out, "{group:?}")?;
            for (index, (name, _)) in own[0].iter().enumerate() {
                let value = median(own.iter().map(|round| round[index].1).collect()).unwrap_or_default();
                write!(out, "  {name:<60} {value:>10.1}")?;
                if let Some(against) = median(other.iter().map(|round| round[index].1).collect()) {
                    write!(out, "  against {against:>10.1}  {:.2} ×", value / against)?;
                }
                writeln!(out)?;
            }
        }
        Ok(())
    }

    async fn measure(&self, group: JobGroup, binary: &Path) -> anyhow::Result<Vec<Measurement>> {
        let start = || MailingList::start(binary, 32, Duration::ZERO);
        match group {
            JobGroup::New => new_list(start().await?).await,
            JobGroup::Slots => slow_relay(binary).await,
            JobGroup::Aged => aged_list(start().await?).await,
            JobGroup::Documents => many_documents(start().await?).await,
            JobGroup::Import => large_import(start().await?, self.contacts).await,
        }
    }
}

async fn new_list(mut list: MailingList) -> anyhow::Result<Vec<Measurement>> {
    const EVENTS: u32 = 50;
    list.import(0..CUSTOMERS).await?;
    weekly_jobs(&mut list).await?;
    for round in 0..EVENTS {
        list.visit(CUSTOMERS, REPEATS + round).await?;
    }
    list.measure("export of further events, per event", CUSTOMERS * EVENTS, MailingList::export).await?;
    Ok(list.results)
}

async fn aged_list(mut list: MailingList) -> anyhow::Result<Vec<Measurement>> {
    list.import(0..CUSTOMERS).await?;
    for number in 0..BROADCASTS {
        list.broadcast(&issue(&format!("issue-{number}"), one_line(), "now"), CUSTOMERS).await?;
    }
    weekly_jobs(&mut list).await?;
    Ok(list.results)
}

async fn weekly_jobs(list: &mut MailingList) -> anyhow::Result<()> {
    list.measure_repeated("count by trait", CUSTOMERS, async |list, _| list.count_one_city(CUSTOMERS).await).await?;
    list.measure_repeated("search by name", CUSTOMERS, async |list, _| list.search(CUSTOMERS).await).await?;
    let draft = issue("draft", designed(), "now");
    list.measure("check of the designed email", CUSTOMERS, async |list| list.check(&draft, CUSTOMERS).await).await?;
    list.measure("export", CUSTOMERS, MailingList::export).await?;
    for (name, content) in [("one-line", one_line()), ("designed", designed())] {
        let send = async |list: &MailingList| list.broadcast(&issue(name, content, "now"), CUSTOMERS).await;
        list.measure(&format!("{name} email"), CUSTOMERS, send).await?;
    }
    let latency = list.event_latency_ms(list.broadcast(&draft, CUSTOMERS)).await?;
    list.results.push(("median latency of an event during that, ms".to_owned(), latency));
    list.measure_repeated("first event after a publish, with the publish", CUSTOMERS, async |list, turn| {
        list.node.apply(&format!("{{kind: Template, id: note, text: Note {turn}}}")).await?;
        list.visit(CUSTOMERS, turn).await
    })
    .await?;
    list.export().await
}

async fn slow_relay(binary: &Path) -> anyhow::Result<Vec<Measurement>> {
    let mut results = Vec::new();
    for slots in [32, 128, 512] {
        let mut list = MailingList::start(binary, slots, Duration::from_millis(200)).await?;
        list.import(0..CUSTOMERS).await?;
        let send = async |list: &MailingList| list.broadcast(&issue("news", designed(), "now"), CUSTOMERS).await;
        list.measure(&format!("designed email, {slots} slots"), CUSTOMERS, send).await?;
        results.extend(list.results);
    }
    Ok(results)
}

async fn many_documents(mut list: MailingList) -> anyhow::Result<Vec<Measurement>> {
    list.import(0..1).await?;
    for first in [0, 100, 200] {
        let past = (first..first + 100).map(|number| issue(&format!("issue-{number}"), designed(), "2020-01-01"));
        list.node.apply(&past.collect::<Vec<_>>().join("\n---\n")).await?;
    }
    let draft = |turn| issue("draft", designed(), &format!("{}-01-01", 2100 + turn));
    list.measure_repeated("preview", 1, async |list, turn| list.preview(&draft(turn)).await).await?;
    let next = |turn| issue(&format!("next-{turn}"), designed(), "2100-01-01");
    list.measure_repeated("publish", 1, async |list, turn| list.node.apply(&next(turn)).await).await?;
    Ok(list.results)
}

async fn large_import(mut list: MailingList, contacts: u32) -> anyhow::Result<Vec<Measurement>> {
    let tenth = contacts / 10;
    let last = contacts - tenth;
    for (name, rows) in [("first tenth", 0..tenth), ("middle", tenth..last), ("last tenth", last..contacts)] {
        list.measure(name, rows.end - rows.start, async |list| list.import(rows).await).await?;
    }
    let peak_kib = benches::process::read_proc_value(list.node.process()?, "status", "VmHWM")?;
    list.results.push(("peak memory of the node, MiB".to_owned(), peak_kib / 1024.0));
    Ok(list.results)
}

fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}
