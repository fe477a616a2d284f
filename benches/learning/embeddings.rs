//! Classifiers with an embeddings endpoint, beside those that read words, with few examples or none.

use std::collections::BTreeMap;
use std::io::{Write, stdout};
use std::path::Path;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::Fixture;
use crate::classifiers::{LabelledText, cases, f1, labels};
use crate::splits::share;

const TONE: &str = include_str!("../../journeys/tone.yaml");
const FRUSTRATED: &str = "This is terrible and stupid, I am angry and fed up.";

pub async fn run(binary: &Path, data: &Path, url: &str) -> anyhow::Result<()> {
    let training = cases(&data.join("banking77/train-10-each.csv"))?;
    // An intent's name is its description, or its only phrase.
    let named = |label: fn(String) -> Value| {
        training.iter().map(|(_, name)| (name.clone(), label(name.replace('_', " ")))).collect::<Value>()
    };
    let documents = [
        ("described", true, named(|name| json!({"description": name}))),
        ("words", true, named(|name| json!({"words": [name]}))),
        ("emotion", false, json!({"frustrated": {"description": FRUSTRATED}})),
    ];
    let documents = documents.map(|(id, exclusive, labels)| {
        json!({
            "kind": "Classifier",
            "id": id,
            "events": ["Wrote"],
            "text": "event.properties.text",
            "exclusive": exclusive,
            "approve": "automatic",
            "labels": labels,
        })
        .to_string()
    });
    let documents = format!("{}\n---\n{TONE}", documents.join("\n---\n"));
    let shop =
        Fixture::configured(binary, &documents, &format!("embeddings = {{url = '{url}', timeout_ms = 2000}}")).await?;
    while shop.json("model classify described card").await?.get("fallback_reason").is_some() {}

    let test = cases(&data.join("banking77/test.csv"))?;
    for each in [0, 3, 10] {
        for id in ["described", "words"] {
            upload(&shop, id, &training, each).await?;
            let hits =
                labels(&shop, id, &test).await?.iter().zip(&test).filter(|(given, case)| **given == case.1).count();
            writeln!(stdout(), "Banking77, {each} examples, {id}: accuracy {:.3}", share(hits, test.len()))?;
        }
    }

    let test = cases(&data.join("goemotions/dev.csv"))?;
    for (method, given) in [
        ("the description alone", labels(&shop, "emotion", &test).await?),
        ("the word list", labels(&shop, "tone", &test).await?),
        ("every text", vec!["frustrated".to_owned(); test.len()]),
    ] {
        writeln!(stdout(), "GoEmotions, frustration, {method}: F1 {:.3}", f1("frustrated", &given, &test))?;
    }
    Ok(())
}

/// Uploads the first examples of each label. With too few, the classifier stays as it is.
async fn upload(shop: &Fixture, id: &str, all: &[LabelledText], each: usize) -> anyhow::Result<()> {
    let mut seen = BTreeMap::<_, usize>::new();
    let chosen = all.iter().filter(|(_, label)| *seen.entry(label).and_modify(|count| *count += 1).or_default() < each);
    let examples = chosen.cloned().map(|(text, label)| pb::Example { text, labels: vec![label], line: 0 }).collect();
    let request = pb::TrainRequest { workspace: 0, id: id.to_owned(), examples };
    let fitted = shop.client.ask_for_long(request, async |node, request| node.models().train(request).await).await?;
    anyhow::ensure!(fitted.result != "proposed", "{}", fitted.detail);
    Ok(())
}
