//! Compiles the input as the text, HTML and MJML of a template, and previews it. The fuzzer's panic hook aborts before
//! the renderer can catch a panic.

#![no_main]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use baton_journey::template::TemplateContent;
use baton_model::ids::DefinitionsVersion;
use baton_model::value::Value;
use baton_ports::channel::{MessageFormat, RenderRequest, TemplateVariables};
use baton_templates::{TemplateSet, TemplateSource};

const CUSTOMER: &str = r#"{"id": "ada", "name": "Zoë <&>", "stars": 2700000, "since": "2025-03-30T00:30:00Z", "none": null,
    "items": [{"name": "tea", "price": 4.5}, {"name": "cup", "price": -9223372036854775808}, [1e308, true]]}"#;

static REQUEST: LazyLock<RenderRequest> = LazyLock::new(|| {
    let Ok(Value::Map(customer)) = serde_json::from_str(CUSTOMER) else { panic!("the customer is an object") };
    RenderRequest {
        version: DefinitionsVersion(1),
        template: "input".parse().expect("the id is valid"),
        form: MessageFormat::Email { from: None },
        to: "ada@example.org".to_owned(),
        language: None,
        unsubscribe_label: None,
        unsubscribe: None,
        variables: TemplateVariables { customer, ..TemplateVariables::default() },
    }
});

fn template(id: &str, source: &str) -> TemplateSource {
    let markup = Some(source.to_owned());
    let (html, mjml) = if source.starts_with("<mj") { (None, markup) } else { (markup, None) };
    TemplateSource {
        id: id.parse().expect("the id is valid"),
        content: TemplateContent {
            subject: Some("s".to_owned()),
            text: source.to_owned(),
            html,
            mjml,
            ..TemplateContent::default()
        },
        languages: BTreeMap::new(),
        variables: BTreeSet::new(),
        trusted_literals: BTreeSet::new(),
    }
}

libfuzzer_sys::fuzz_target!(|source: &str| {
    let set = TemplateSet::compile([template("input", source), template("row", "{{ row }}{{ forloop.index }}")]);
    drop(set.preview(&REQUEST));
});
