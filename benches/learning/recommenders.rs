//! A recommender is fitted on the Online Retail orders before a day, and judged by those of the next 30 days.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use baton_wire::pb::v1 as pb;
use jiff::civil::Date;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use tests::events::track;

use crate::splits::share;
use crate::{Fixture, START, rows};

const DOCUMENTS: &str = "
{kind: Catalog, id: products}
---
{kind: Recommender, id: picks, catalog: products, from: [{event: Ordered, items: event.properties.skus, within: 365d}], learn: {every: 365d}}
";

/// The products of each customer.
type ProductsByCustomer<'r> = BTreeMap<&'r str, BTreeSet<&'r str>>;

pub async fn run(binary: &Path, data: &Path, fitted_on: Date) -> anyhow::Result<String> {
    let shop = Fixture::open(binary, DOCUMENTS).await?;
    let rows = rows(&data.join("online-retail/orders.csv"))?;
    shop.json(&format!("catalog upload products {}", data.join("online-retail/products.csv").display())).await?;
    let mut before = ProductsByCustomer::new();
    let mut after = ProductsByCustomer::new();
    let mut recent = ProductsByCustomer::new();
    let mut events = Vec::new();
    let mut orders = Vec::new();
    for row in &rows {
        let skus: Vec<_> = row[4].split(' ').collect();
        let time: jiff::civil::DateTime = row[2].parse()?;
        let since = time.duration_since(fitted_on.into());
        if since.is_negative() {
            let timestamp = (START.parse::<Timestamp>()? + since).to_string();
            events.push(pb::Event {
                timestamp,
                historical: true,
                ..track(&row[1], &row[0], "Ordered", &json!({"skus": skus}))
            });
            before.entry(&row[1]).or_default().extend(&skus);
            for sku in skus.iter().filter(|_| -since < MONTH) {
                recent.entry(sku).or_default().insert(&row[1]);
            }
        } else if since < MONTH {
            after.entry(&row[1]).or_default().extend(&skus);
            orders.extend((skus.len() > 1).then_some(skus));
        }
    }
    shop.ingest(events).await?;
    shop.json(&format!("proposal approve {}", shop.json("model fit picks").await?["proposal"])).await?;
    let mut popular: Vec<_> = recent.keys().copied().collect();
    popular.sort_by_key(|sku| std::cmp::Reverse(recent[sku].len()));

    let mut personal = Hits::default();
    let mut similar = Hits::default();
    for (customer, own) in &before {
        let new: BTreeSet<_> =
            after.get(customer).into_iter().flatten().filter(|sku| !own.contains(*sku)).copied().collect();
        if !new.is_empty() {
            let request = pb::RecommendRequest { customer_id: (*customer).to_owned(), count: 10, ..Default::default() };
            personal.add(&shop, request, popular.iter().copied().filter(|sku| !own.contains(sku)), &new).await?;
        }
    }
    for skus in &orders {
        let request = pb::RecommendRequest { item_ids: vec![skus[0].to_owned()], count: 3, ..Default::default() };
        similar
            .add(&shop, request, popular.iter().copied().filter(|sku| *sku != skus[0]), &skus.iter().copied().collect())
            .await?;
    }
    Ok(format!(
        "Online Retail, a new product among ten is bought: {}\nOnline Retail, one of three for an order's first item is in it: {}",
        personal.text(),
        similar.text()
    ))
}

const MONTH: SignedDuration = SignedDuration::from_hours(30 * 24);

#[derive(Default)]
struct Hits {
    cases: usize,
    learned: usize,
    popular: usize,
}

impl Hits {
    async fn add(
        &mut self,
        shop: &Fixture,
        request: pb::RecommendRequest,
        popular: impl Iterator<Item = &str>,
        bought: &BTreeSet<&str>,
    ) -> anyhow::Result<()> {
        self.cases += 1;
        self.popular += usize::from(popular.take(request.count.try_into()?).any(|sku| bought.contains(sku)));
        let request = pb::RecommendRequest { id: "picks".to_owned(), ..request };
        let picks = shop
            .client
            .ask(request, async |node, request| node.models().recommend(request).await)
            .await?
            .recommendations;
        self.learned +=
            usize::from(picks.iter().flat_map(|pick| &pick.item).any(|item| bought.contains(item.id.as_str())));
        Ok(())
    }

    fn text(&self) -> String {
        format!("{:.3} (popular products {:.3})", share(self.learned, self.cases), share(self.popular, self.cases))
    }
}
