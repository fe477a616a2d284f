//! Every kind of upload reads a column in the same way.

use serde_json::{Value, json};

use super::OnboardingFixture;

/// The uploads that read ids, each with its command for a file with the columns `key`, `email` and `value`.
const UPLOADS: [(&str, &str); 5] = [
    ("contacts", "customer import FILE --status subscribed --map customer_id=key"),
    ("events", "event import FILE --map customer_id=key --map traits.value=value --set type=identify"),
    ("items", "catalog upload teas FILE --id key"),
    ("codes", "code upload spring FILE --column key"),
    ("opt-outs", "suppression import FILE --address key --cause unsubscribe"),
];

struct Uploads(OnboardingFixture);

impl Uploads {
    async fn start() -> Self {
        let shop = OnboardingFixture::start().await;
        shop.caller.apply("{kind: Catalog, id: teas}").await;
        Self(shop)
    }

    async fn upload(&self, command: &str, key: &str, value: &str) -> Result<String, String> {
        let mailbox = key.replace(|sign: char| !sign.is_ascii_alphanumeric(), "");
        let file = self.0.file("upload.csv", format!("key;email;value\n{key};a{mailbox}@x.org;{value}\n"));
        self.0.caller.try_run(&command.replace("FILE", &file)).await
    }

    /// Whether an upload has stored this id.
    async fn has(&self, kind: &str, id: &str) -> bool {
        let listed = async |command| self.0.json(command).await.to_string().contains(&format!("{id}\""));
        match kind {
            "items" => listed("catalog list teas").await,
            "opt-outs" => listed("suppression list").await,
            "codes" => {
                let request = json!({"pool": "probe", "codes": [id]}).to_string();
                let response = self.0.caller.post("/baton.v1.CodeService/Upload", &request).await.json();
                response["added"].as_u64().unwrap_or_default() == 0
            }
            _ => self.0.caller.try_run(&format!("customer get {id}")).await.is_ok(),
        }
    }

    /// The value that an upload has stored for this id.
    async fn value(&self, kind: &str, id: &str) -> Value {
        if kind != "items" {
            return self.0.json(&format!("customer get {id}")).await["traits"]["value"].take();
        }
        let items = self.0.json("catalog list teas").await;
        items["items"].as_array().unwrap().iter().find(|item| item["id"] == id).unwrap()["fields"]["value"].clone()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_upload_reads_the_same_damaged_and_reformatted_ids() {
    let uploads = Uploads::start().await;
    for (number, (kind, command)) in UPLOADS.into_iter().enumerate() {
        let id = |case: u8| format!("491511234{number}{case}");
        for (key, cause) in [
            (format!("{}.0", id(0)), "--integer-ids"),
            ("4.91511E+11".to_owned(), "spreadsheet"),
            ("#REF!".to_owned(), "#REF!"),
        ] {
            let refusal = uploads.upload(command, &key, "1").await.expect_err(kind);
            assert!(refusal.contains(cause), "{kind}, {key}: {refusal}");
            assert!(!uploads.has(kind, &key).await, "{kind}, {key}");
        }
        let sign = if kind == "opt-outs" { "+" } else { "00" };
        for (case, pattern) in (1..).zip(["ID", " ID ", "'ID", r#""=""ID""""#]) {
            let id = format!("{sign}{}", id(case));
            let output = uploads.upload(command, &pattern.replace("ID", &id), "1").await.expect(kind);
            assert!(output.contains("COLUMN") && output.contains("EXAMPLES"), "{kind}: {output}");
            assert!(uploads.has(kind, &id).await, "{kind}, {pattern}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_upload_with_values_infers_the_same_types_and_asks_the_same_questions() {
    let cases = [
        ("5", json!(5)),
        ("1.042,50", json!(1042.5)),
        ("１２．５", json!(12.5)),
        ("TRUE", json!(true)),
        ("24.03.1990", json!("1990-03-24")),
        ("01234", json!("01234")),
        ("'01234", json!("01234")),
    ];
    let uploads = Uploads::start().await;
    for (kind, command) in &UPLOADS[..3] {
        for (case, (cell, expected)) in cases.iter().enumerate() {
            let id = format!("{kind}{case}");
            uploads.upload(command, &id, cell).await.unwrap();
            assert_eq!(uploads.value(kind, &id).await, *expected, "{kind}, {cell}");
        }
        let mixed = "5\nb;b@x.org;7\nc;c@x.org;sold out";
        for (cell, answer) in [("1,250", "value:number-comma"), ("03/04/1990", "value:date-dmy"), (mixed, "value:text")]
        {
            let (Ok(output) | Err(output)) = uploads.upload(command, "asked", cell).await;
            assert!(output.contains(answer), "{kind}, {cell}: {output}");
        }
        assert_eq!(uploads.value(kind, "b").await, 7, "{kind}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_address_of_a_pasted_list_is_a_row_and_a_choice_of_columns_is_asked_about() {
    let shop = OnboardingFixture::start().await;
    let list = shop.file("list.txt", "Ada <ada@x.org>, \"Lee, Ben\" <ben@x.org>,cem@x.org\r\ndana@x.org\r\n");
    let table = shop.file("table.csv", "Ed,ed@x.org,owner@shop.example\nFlo,flo@x.org,owner@shop.example\n");
    for command in ["customer import FILE --status subscribed", "suppression import FILE --cause unsubscribe"] {
        shop.caller.run(&command.replace("FILE", &list)).await;
        let question = shop.caller.try_run(&command.replace("FILE", &table)).await.unwrap_err();
        assert!(question.contains("several") && question.contains("owner@shop.example"), "{question}");
    }
    let two = shop.file("two.csv", "Email,Work Email\ned@x.org,ed@work.example");
    assert!(shop.caller.try_run(&format!("suppression import {two}")).await.unwrap_err().contains("several"));
    let opt_outs = shop.caller.run("suppression list").await;
    for address in ["ada@x.org", "ben@x.org", "cem@x.org", "dana@x.org"] {
        assert!(opt_outs.contains(address), "{opt_outs}");
        shop.caller.run(&format!("customer get {address}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_usual_headers_fill_the_fields_that_baton_reads() {
    let shop = Uploads::start().await.0;
    let contacts = shop.file("list.csv", "Email,Time Zone,Sprache,Mobile\nada@x.org,Europe/Prague,cs,+420601234567");
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;
    let expected =
        json!({"email": "ada@x.org", "timezone": "Europe/Prague", "language": "cs", "phone": "+420601234567"});
    assert_eq!(shop.json("customer get ada@x.org").await["traits"], expected);

    let feed = "SKU,ID,Title,Variant Price,image_link,Permalink\n007,12,Sencha,250 CZK,https://s.example/7.png,https://s.example/7";
    shop.caller.run(&format!("catalog upload teas {} --id SKU", shop.file("feed.csv", feed))).await;
    let item = shop.json("catalog list teas").await["items"][0].take();
    let fields = ["other_id", "price", "currency", "image", "url"].map(|name| &item["fields"][name]);
    assert_eq!(
        json!([item["id"], fields]),
        json!(["007", ["12", 250, "CZK", "https://s.example/7.png", "https://s.example/7"]])
    );

    shop.caller.run(&format!("catalog upload teas {}", shop.file("stock.csv", "id,stock\n007,5\n008,sold out"))).await;
    assert_eq!(shop.json("catalog list teas").await["items"][0]["fields"]["stock"], 5);
    for (price, currency) in [("9.00 €", "EUR"), ("$15", "$"), ("1 299 Kč", "CZK")] {
        let prices = shop.file("prices.csv", format!("id,price,currency\n007,{price},"));
        shop.caller.run(&format!("catalog upload teas {prices}")).await;
        assert_eq!(shop.json("catalog list teas").await["items"][0]["fields"]["currency"], currency);
    }
}
