//! Classifiers for intents in Banking77 and for tone in `GoEmotions`, judged on the published test sets.

use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

use baton_wire::pb::v1 as pb;

use crate::Fixture;
use crate::splits::share;

const INTENT: &str =
    "{kind: Classifier, id: intent, events: [Wrote], text: event.properties.text, exclusive: true, approve: automatic}";

/// A text and its labels, separated by spaces.
pub type LabelledText = (String, String);

pub async fn run(binary: &Path, data: &Path) -> anyhow::Result<String> {
    let tone = INTENT.replace("intent", "emotion").replace("exclusive: true, ", "");
    let shop =
        Fixture::open(binary, &format!("{INTENT}\n---\n{tone}\n---\n{}", include_str!("../../journeys/tone.yaml")))
            .await?;
    let banking = cases(&data.join("banking77/test.csv"))?;
    let mut lines = Vec::new();
    for file in ["train-10-each.csv", "train.csv"] {
        let took = upload(&shop, "intent", &data.join("banking77").join(file)).await?;
        let given = labels(&shop, "intent", &banking).await?;
        let accuracy =
            share(given.iter().zip(&banking).filter(|(given, case)| **given == case.1).count(), banking.len());
        let commonest = banking.chunk_by(|one, other| one.1 == other.1).map(<[_]>::len).max().unwrap_or(0);
        let baseline = share(commonest, banking.len());
        lines.push(format!(
            "Banking77, {file}: accuracy {accuracy:.3} (most common label {baseline:.3}), fitted in {took:.0?}"
        ));
    }
    lines.push(speed(&shop, &banking).await?);

    let emotions = cases(&data.join("goemotions/dev.csv"))?;
    let took = upload(&shop, "emotion", &data.join("goemotions/train.csv.gz")).await?;
    let learned = labels(&shop, "emotion", &emotions).await?;
    let listed = labels(&shop, "tone", &emotions).await?;
    for label in ["frustrated", "negative", "positive"] {
        let (name, baseline) = if label == "frustrated" {
            ("word list", listed.clone())
        } else {
            ("every text", vec![label.to_owned(); emotions.len()])
        };
        let [own, baseline] = [&learned, &baseline].map(|given| f1(label, given, &emotions));
        lines.push(format!("GoEmotions, {label}: F1 {own:.3} ({name} {baseline:.3}), fitted in {took:.0?}"));
    }
    Ok(lines.join("\n"))
}

pub fn cases(path: &Path) -> anyhow::Result<Vec<LabelledText>> {
    let records = csv::Reader::from_reader(File::open(path)?).into_records();
    records.map(|record| Ok(record.map(|it| (it[0].to_owned(), it[1].to_owned()))?)).collect()
}

async fn upload(shop: &Fixture, id: &str, path: &Path) -> anyhow::Result<Duration> {
    let began = Instant::now();
    let fitted = shop.json(&format!("model upload {id} {}", path.display())).await?;
    anyhow::ensure!(fitted["result"] == "published", "{fitted}");
    Ok(began.elapsed())
}

/// The labels that each text gets, separated by spaces.
pub async fn labels(shop: &Fixture, id: &str, cases: &[LabelledText]) -> anyhow::Result<Vec<String>> {
    let client = &shop.client;
    let mut all = Vec::new();
    for (text, _) in cases {
        let request = pb::ClassifyRequest { workspace: 0, id: id.to_owned(), text: text.clone() };
        let given = client.ask(request, async |node, request| node.models().classify(request).await).await?;
        anyhow::ensure!(id == "tone" || given.fallback_reason.is_empty(), "{}", given.fallback_reason);
        all.push(given.labels.into_iter().map(|label| label.name).collect::<Vec<_>>().join(" "));
    }
    Ok(all)
}

/// The time of a call with 200 characters, beside that of a call with none.
async fn speed(shop: &Fixture, cases: &[LabelledText]) -> anyhow::Result<String> {
    let all: Vec<char> = cases.iter().flat_map(|(text, _)| text.chars().chain([' '])).collect();
    let long: Vec<LabelledText> =
        all.as_chunks::<200>().0.iter().map(|text| (text.iter().collect(), String::new())).collect();
    let time = async |texts: &[LabelledText]| {
        let began = Instant::now();
        labels(shop, "intent", texts).await?;
        anyhow::Ok(began.elapsed() / u32::try_from(texts.len())?)
    };
    let with = time(&long).await?;
    let without = time(&vec![LabelledText::default(); long.len()]).await?;
    Ok(format!("A call that labels 200 characters takes {with:.0?} (an empty text {without:.0?})"))
}

pub fn f1(label: &str, given: &[String], cases: &[LabelledText]) -> f64 {
    let has = |labels: &str| labels.split(' ').any(|one| one == label);
    let pairs = || given.iter().zip(cases).map(|(given, (_, truth))| (has(given), has(truth)));
    let marks = pairs().map(|(given, truth)| usize::from(given) + usize::from(truth)).sum();
    share(2 * pairs().filter(|(given, truth)| *given && *truth).count(), marks)
}
