//! Public data sets give the same numbers through the API as from their files. They are not part of the repository:
//! `BATON_DATA` names a directory with `cdnow/CDNOW_master.txt`, `hillstrom/customers.csv`, `online-retail/orders.csv`,
//! `campaigns.csv` and `campaign-households.csv` in `complete-journey/`, and `emails.tar.xz` and `labels.tsv` in
//! `bounces/`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::{Path, PathBuf};

use baton_client::Answer;
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_mail::{ReceivedEmail, RecipientOutcome};
use baton_model::bucket::HashVersion::V2;
use baton_wire::pb::v1 as pb;
use jiff::ToSpan;
use jiff::civil::Date;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::{identify, track};

use crate::Skipped;
use crate::shell::SOURCES;

const CONTENT: &str = "{kind: Channel, id: bell, type: inbox}\n---\n{kind: Template, id: note, text: A note}\n---\n";

/// The directory of the data sets. A relative one starts at the root of the repository.
pub(crate) fn directory() -> Option<PathBuf> {
    let named = std::env::var_os("BATON_DATA").filter(|directory| !directory.is_empty())?;
    Some(Path::new(SOURCES).join(named))
}

/// The rows of a file without its heading.
fn read(name: &str, separator: char) -> Result<Vec<Vec<String>>, Skipped> {
    let directory = directory().ok_or_else(|| Skipped(format!("BATON_DATA names no directory with {name}")))?;
    let text = std::fs::read_to_string(directory.join(name)).expect(name);
    let cells = |line: &str| line.trim().split(separator).filter(|cell| !cell.is_empty()).map(str::to_owned).collect();
    Ok(text.lines().skip(1).map(cells).collect())
}

struct Fixture {
    caller: TestCaller,
    _cluster: LocalCluster,
}

impl Fixture {
    async fn open(day: &str, documents: &str) -> Self {
        let mut config = LocalClusterConfig::temporary(baton(), 1);
        let settings = format!("clock.test_start = '{day}T00:00:00Z'\ncluster.history_days = 600");
        config.every_node.settings = settings.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let caller = TestCaller::new(cluster.node(1).endpoint());
        caller.apply(&format!("{CONTENT}{documents}")).await;
        Self { caller, _cluster: cluster }
    }

    async fn ingest(&self, events: Vec<pb::Event>) {
        let client = self.caller.client();
        for batch in events.chunks(2_000) {
            let answers = client.ingest(batch.to_vec()).await;
            let refused = answers.iter().find(|answer| !matches!(answer, Answer::Accepted(_)));
            assert!(refused.is_none(), "{refused:?}");
        }
    }

    async fn json(&self, words: &str) -> Value {
        self.caller.run(&format!("{words} -o json")).await.parse().unwrap()
    }
}

pub(crate) async fn cdnow() -> Result<String, Skipped> {
    let order = |(number, row): (usize, &Vec<String>)| {
        let day = Date::strptime("%Y%m%d", &row[1]).unwrap().in_tz("UTC").unwrap();
        let timestamp = day.timestamp().to_string();
        pb::Event { timestamp, historical: true, ..track(&row[0], &number.to_string(), "Ordered", &json!({})) }
    };
    let orders = read("cdnow/CDNOW_master.txt", ' ')?.iter().enumerate().map(order).collect();
    let measure = "{kind: Measure, id: second-day, event: Ordered, since: Ordered, first: true, at_least: 1d}";
    let shop = Fixture::open("1998-07-01", measure).await;
    shop.ingest(orders).await;
    let row = shop.json("measure second-day").await["rows"][0].take();
    let within = |days: u64| {
        &row["buckets"].as_array().unwrap().iter().find(|it| it["up_to"] == days * 86_400).unwrap()["cumulative_count"]
    };
    let counts = json!([within(30), within(90), within(365), row["started"]]);
    assert_eq!(counts, json!([4_115, 6_887, 10_810, 23_570]));
    Ok(counts.to_string())
}

pub(crate) async fn complete_journey() -> Result<String, Skipped> {
    let mut documents = String::new();
    let mut households = BTreeMap::<_, BTreeSet<_>>::new();
    for row in read("complete-journey/campaigns.csv", ',')? {
        let id = &row[0];
        let from = &row[2];
        let until = row[3].parse::<Date>().unwrap() + 1.day();
        writeln!(
            documents,
            "---\n{{kind: Journey, id: c{id}, category: service, valid: {{from: {from}, until: {until}}}, \
             entry: {{schedule: {{cron: 0 9 * * *, audience: \"'{id}' in customer.traits.campaigns\"}}}}, \
             steps: [{{id: tell, message: {{channel: bell, template: note}}}}]}}"
        )
        .unwrap();
    }
    for row in read("complete-journey/campaign-households.csv", ',')? {
        households.entry(row[1].clone()).or_default().insert(row[0].clone());
    }
    let shop = Fixture::open("2016-11-01", &documents).await;
    shop.ingest(
        households.iter().map(|(id, campaigns)| identify(id, "is", &json!({"campaigns": campaigns}))).collect(),
    )
    .await;
    let overlaps = shop.json("journey conflicts --days 500").await["overlaps"].take();
    let overlaps = overlaps.as_array().unwrap();
    for overlap in overlaps {
        let pair = ["journey", "other_journey"].map(|field| &overlap[field].as_str().unwrap()[1..]);
        let shared = households.values().filter(|campaigns| pair.iter().all(|id| campaigns.contains(*id))).count();
        assert_eq!(overlap["shared_customers"], shared, "{pair:?}");
    }
    assert_eq!((overlaps.len(), overlaps.iter().filter(|it| it["shared_customers"] != 0).count()), (65, 56));
    Ok("65 pairs overlap, and 56 share households".to_owned())
}

const MAILING: &str = "
kind: Journey
id: mailing
category: service
entry: {event: Chosen}
holdout: {share: 0.333333}
goal: {event: Ordered, within: 14d, value: event.properties.total}
steps:
  - {id: which, split: {experiment: mail, variants: [{id: mens, weight: 0.5, then: tell}, {id: womens, weight: 0.5, then: tell}]}}
  - {id: tell, message: {channel: bell, template: note}}
";

/// Each customer gets an id that Baton assigns to the arm that they were really in.
pub(crate) async fn hillstrom() -> Result<String, Skipped> {
    let rows = read("hillstrom/customers.csv", ',')?;
    let mut ids = (0..).map(|number| format!("c{number}"));
    let arm_of = |id: &str| match (V2.bucket("holdout mailing", id) < 0.333_333, V2.bucket("mail", id) < 0.5) {
        (true, _) => "No E-Mail",
        (false, true) => "Mens E-Mail",
        (false, false) => "Womens E-Mail",
    };
    let mut chosen = Vec::new();
    let mut orders = Vec::new();
    let mut arms = BTreeMap::<_, [u64; 2]>::new();
    for row in &rows {
        let [.., arm, _, conversion, spend] = row.as_slice() else { panic!("{row:?}") };
        let id = ids.find(|id| arm_of(id) == arm).unwrap();
        chosen.push(track(&id, "chosen", "Chosen", &json!({})));
        let [units, goals] = arms.entry(arm.as_str()).or_default();
        *units += 1;
        if conversion == "1" {
            *goals += 1;
            orders.push(track(&id, "ordered", "Ordered", &json!({"total": spend.parse::<f64>().unwrap()})));
        }
    }
    let shop = Fixture::open("2008-03-01", MAILING).await;
    shop.ingest(chosen).await;
    shop.caller.run("cluster advance-clock 2008-03-08T00:00:00Z").await;
    shop.ingest(orders).await;
    shop.caller.run("cluster advance-clock 2008-03-20T00:00:00Z").await;
    let experiments = shop.json("journey stats mailing").await["experiments"].take();
    for (name, arm) in [
        ("No E-Mail", &experiments[0]["arms"][0]),
        ("Mens E-Mail", &experiments[1]["arms"][0]),
        ("Womens E-Mail", &experiments[1]["arms"][1]),
    ] {
        assert_eq!(json!([arm["units"], arm["goals"]]), json!(arms[name]), "{name}");
    }
    let mailing = shop.json("insights").await["journeys"][0].take();
    let [credited, caused] =
        [&mailing["credited"]["goals"], &mailing["caused_goals"]["estimate"]].map(|it| it.as_f64().unwrap());
    assert!(credited > 2.0 * caused && caused > 0.0, "{mailing}");
    Ok(format!("{arms:?}; {credited} orders are credited, and {caused:.0} caused"))
}

/// The orders of September 2011 are imported at its end. No message has caused any of them.
pub(crate) async fn online_retail() -> Result<String, Skipped> {
    let rows = read("online-retail/orders.csv", ',')?;
    let known: BTreeSet<_> = rows.iter().filter(|row| row[2].as_str() < "2011-09").map(|row| &row[1]).collect();
    let order = |row: &Vec<String>| pb::Event {
        timestamp: format!("{}Z", row[2].replace(' ', "T")),
        ..track(&row[1], &row[0], "Ordered", &json!({"total": row[3]}))
    };
    let shop = Fixture::open("2011-09-01", &MAILING.replace("0.333333", "0.1").replace("14d", "30d")).await;
    shop.ingest(known.iter().map(|id| track(id, "chosen", "Chosen", &json!({}))).collect()).await;
    shop.caller.run("cluster advance-clock 2011-10-03T00:00:00Z").await;
    shop.ingest(rows.iter().filter(|row| row[2].starts_with("2011-09")).map(order).collect()).await;
    let mailing = shop.json("insights --month 2011-09").await["journeys"][0].take();
    let [low, high] = ["low", "high"].map(|end| mailing["caused_value"][end].as_f64().unwrap());
    assert!(low < 0.0 && 0.0 < high && mailing["uncapped_value"].is_number(), "{mailing}");
    Ok(mailing.to_string())
}

/// The reports are from `sisimai/set-of-emails`, and Sisimai has labelled each of their recipients.
pub(crate) fn bounces() -> Result<String, Skipped> {
    let labels = read("bounces/labels.tsv", '\t')?;
    let emails = tempfile::tempdir().unwrap();
    let archive = directory().unwrap().join("bounces/emails.tar.xz");
    let unpack = ["-m", "tarfile", "--extract"];
    assert!(
        std::process::Command::new("python3").args(unpack).arg(archive).arg(emails.path()).status().unwrap().success()
    );
    // For the other and the dead addresses: how many were taken for dead, and how many there are.
    let mut counts = [(0, 0); 2];
    for row in labels {
        let recipients = match baton_mail::read(&std::fs::read(emails.path().join(&row[0])).unwrap()) {
            Some(ReceivedEmail::Report(report)) => report.recipients,
            _ => Vec::new(),
        };
        for (index, label) in row[1].split(',').enumerate().filter(|(_, label)| *label != "none") {
            let (found, all) = &mut counts[usize::from(["userunknown", "hostunknown", "hasmoved"].contains(&label))];
            let dead = [RecipientOutcome::DeadAddress, RecipientOutcome::SuspectedDeadAddress];
            *found += u32::from(recipients.get(index).is_some_and(|it| dead.contains(&it.outcome)));
            *all += 1;
        }
    }
    let [(wrong, others), (found, dead)] = counts;
    let summary =
        format!("{found} of {dead} dead addresses are found, and {wrong} of {others} others are taken for dead");
    assert!(dead > 0 && 100 * found >= 85 * dead && 100 * wrong <= 4 * others, "{summary}");
    Ok(summary)
}
