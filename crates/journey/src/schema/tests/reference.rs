//! Renders the schema as the field reference, `docs/reference/fields.md`.

use serde_json::Value;

use crate::document::DocumentKind;

const INTRODUCTION: &str = "\
# Field reference

To have your editor complete and check documents, save their JSON Schema with `baton schema > baton.schema.json`, or
copy [baton.schema.json](baton.schema.json). Then put this comment at the top of each YAML document, with the path from
its file to the schema, and use an editor that runs the YAML language server:

```yaml
# yaml-language-server: $schema=./baton.schema.json
```

The schema cannot check expressions, references to other documents or most combinations of fields, so also run
`baton validate`.

<!-- Generated from the doc comments of the document types: BATON_GOLDEN=write cargo test -p baton-journey schema -->";

/// The section of the types that several kinds use.
const SHARED: &str = "Shared types";

/// The whole page: each kind with the types that only it uses, and then the shared types.
pub(super) fn page(schema: &Value) -> String {
    let reference = ReferenceRenderer { definitions: &schema["definitions"], text: schema.to_string() };
    let used = DocumentKind::ALL.map(|kind| {
        let mut names = Vec::new();
        reference.collect(kind.name(), &mut names);
        names
    });
    let contents =
        DocumentKind::ALL.map(DocumentKind::name).into_iter().chain([SHARED]).map(|name| format!("- {}", link(name)));
    let mut blocks = vec![INTRODUCTION.to_owned(), contents.collect::<Vec<_>>().join("\n")];
    let mut shared = Vec::new();
    for name in used.iter().flatten().filter(|name| !reference.is_inline(name)) {
        if used.iter().filter(|names| names.contains(name)).count() == 1 {
            blocks.extend(reference.section(name));
        } else if !shared.contains(name) {
            shared.push(*name);
        }
    }
    blocks.push(format!("## {SHARED}"));
    blocks.extend(shared.iter().flat_map(|name| reference.section(name)));
    blocks.join("\n\n") + "\n"
}

struct ReferenceRenderer<'s> {
    definitions: &'s Value,
    /// The whole schema, to count references in.
    text: String,
}

impl<'s> ReferenceRenderer<'s> {
    /// Adds a definition and all that it refers to, in the order in which a reader meets them.
    fn collect(&self, name: &'s str, names: &mut Vec<&'s str>) {
        if names.contains(&name) {
            return;
        }
        names.push(name);
        for name in references(&self.definitions[name]) {
            self.collect(name, names);
        }
    }

    /// Whether a definition is a few fixed values that one field uses, or a single value. They are listed at the field.
    fn is_inline(&self, name: &str) -> bool {
        let definition = &self.definitions[name];
        let values = forms(definition);
        let is_used_once = self.text.matches(&format!("\"#/definitions/{name}\"")).count() == 1;
        let is_short = values.iter().all(|form| form.get("const").is_some()) && (is_used_once || values.len() <= 2);
        definition.get("enum").is_some() || is_short
    }

    fn section(&self, name: &str) -> Vec<String> {
        let definition = &self.definitions[name];
        let level = if DocumentKind::from_name(name).is_some() { "##" } else { "###" };
        let mut blocks = vec![format!("{level} {name}"), wrap(description(definition))];
        let is_map = |form: &&Value| form.get("properties").is_some();
        let (maps, values): (Vec<_>, Vec<_>) = forms(definition).into_iter().partition(is_map);
        let has_values = definition.get("type").is_none() && !values.is_empty();
        if has_values {
            let row = |form: &&Value| format!("| {} | {} |", self.type_of(form), description(form));
            blocks.push(table(&["Value", "Description"], values.iter().map(row)));
        }
        for map in maps {
            // A step has a `oneOf` that requires one of the fields for its type.
            let choices = list(&map["oneOf"]).iter().map(|choice| choice["required"][0].as_str().unwrap());
            let choices: Vec<_> = choices.collect();
            let row = |name: &str| self.row(name, map);
            let header = ["Field", "Type", "Default", "Description"];
            if has_values {
                let which = match fields(map).len() {
                    1 => "this field",
                    _ if map["maxProperties"] == 1 => "exactly one of these fields",
                    _ => "these fields",
                };
                blocks.push(format!("Or a map with {which}:"));
            }
            blocks.push(table(&header, fields(map).into_iter().filter(|name| !choices.contains(name)).map(row)));
            if !choices.is_empty() {
                blocks.extend([
                    "And exactly one of these fields:".to_owned(),
                    table(&header, choices.into_iter().map(row)),
                ]);
            }
        }
        blocks
    }

    fn row(&self, name: &str, map: &Value) -> String {
        let field = &map["properties"][name];
        let default = match &field["default"] {
            _ if list(&map["required"]).contains(&name.into()) => "required".to_owned(),
            value if ["null", "[]", "{}", "\"\""].contains(&value.to_string().as_str()) => String::new(),
            value => code(value),
        };
        let inline = references(field).into_iter().filter(|name| self.is_inline(name));
        let values = inline.flat_map(|name| forms(&self.definitions[name])).filter(|form| form.get("const").is_some());
        let mut lines = vec![description(field).to_owned()];
        lines.extend(values.map(|form| format!("{}: {}", code(&form["const"]), description(form))));
        // The length of an id is given where it is defined, not at every reference to it.
        let range = if field.get("title").is_none() || name == "id" { range(field) } else { String::new() };
        format!("| `{name}` | {}{range} | {default} | {} |", self.type_of(field), lines.join("<br>"))
    }

    fn type_of(&self, schema: &Value) -> String {
        either(&forms(schema).into_iter().map(|form| self.type_of_form(form)).collect::<Vec<_>>())
    }

    fn type_of_form(&self, form: &Value) -> String {
        if let Some(name) = referenced(form) {
            return if self.is_inline(name) { self.type_of(&self.definitions[name]) } else { link(name) };
        }
        if let Some(title) = form["title"].as_str().filter(|title| *title != "owner") {
            return title.to_owned();
        }
        let values: Vec<_> = list(&form["enum"]).iter().chain(form.get("const")).map(code).collect();
        if !values.is_empty() {
            return either(&values);
        }
        let field = |name| format!("`{name}` ({})", self.type_of(&form["properties"][name]));
        let name = |name: &str| match (name, &form["items"], &form["additionalProperties"]) {
            ("array", Value::Null, _) => "list".to_owned(),
            ("array", items, _) if forms(items).len() > 1 && items.get("anyOf").is_some() => "list of these".to_owned(),
            ("array", items, _) => format!("list of {}", self.type_of(items)),
            ("object", ..) if form.get("properties").is_some() => {
                format!("map with {}", fields(form).into_iter().map(field).collect::<Vec<_>>().join(", "))
            }
            ("object", _, values) if values.get("type").is_some() || referenced(values).is_some() => {
                format!("map of {}", self.type_of(values))
            }
            ("object", ..) => "map".to_owned(),
            (other, ..) => other.to_owned(),
        };
        let types = list(&form["type"]).iter().chain([&form["type"]]).filter_map(Value::as_str);
        let types: Vec<_> = types.filter(|name| *name != "null").map(name).collect();
        either(&types)
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The alternatives of a schema other than `null`, or else the schema itself.
fn forms(schema: &Value) -> Vec<&Value> {
    let alternatives = ["allOf", "anyOf", "oneOf"].into_iter().find_map(|keyword| schema[keyword].as_array());
    match alternatives.filter(|_| schema.get("properties").is_none()) {
        Some(alternatives) => alternatives.iter().filter(|form| form["type"] != "null").flat_map(forms).collect(),
        None => vec![schema],
    }
}

/// The names of a map's fields: the required ones first, and the others in alphabetical order.
fn fields(map: &Value) -> Vec<&str> {
    let required: Vec<_> = list(&map["required"]).iter().filter_map(Value::as_str).collect();
    let all = map["properties"].as_object().into_iter().flatten().map(|(name, _)| name.as_str());
    required.iter().copied().chain(all.filter(|name| !required.contains(name))).collect()
}

fn referenced(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.strip_prefix("#/definitions/")
}

/// The definitions that a schema refers to directly.
fn references(schema: &Value) -> Vec<&str> {
    let mut names = Vec::new();
    for form in forms(schema) {
        names.extend(referenced(form));
        let fields = fields(form).into_iter().map(|name| &form["properties"][name]);
        names.extend(fields.chain(form.get("items")).chain(form.get("additionalProperties")).flat_map(references));
    }
    names
}

fn description(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_else(|| panic!("add a doc comment for {schema}"))
}

/// The limits of a value, such as `, 0 to 100`.
fn range(schema: &Value) -> String {
    let limits = [
        ("minimum", "maximum", ""),
        ("minLength", "maxLength", " characters"),
        ("minItems", "maxItems", " items"),
        ("minProperties", "maxProperties", " entries"),
    ];
    let limit = |(min, max, unit)| match (schema.get(min), schema.get(max)) {
        (Some(min), Some(max)) if min == max => Some(format!(", {min}{unit}")),
        (Some(min), Some(max)) => Some(format!(", {min} to {max}{unit}")),
        (Some(min), None) => Some(format!(", {min} or more{unit}")),
        (None, max) => max.map(|max| format!(", up to {max}{unit}")),
    };
    let open = schema.get("exclusiveMinimum").zip(schema.get("exclusiveMaximum"));
    let open = open.map(|(min, max)| format!(", above {min} and below {max}"));
    limits.into_iter().find_map(limit).or(open).unwrap_or_default()
}

/// Alternative types or values as a phrase. Without any, every value is allowed.
fn either(alternatives: &[String]) -> String {
    match alternatives {
        [] => "any".to_owned(),
        [only] => only.clone(),
        [others @ .., last] => format!("{} or {last}", others.join(", ")),
    }
}

/// A value as it is written in YAML.
fn code(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string().replace('"', "").replace(':', ": "), str::to_owned);
    format!("`{text}`")
}

fn link(heading: &str) -> String {
    format!("[{heading}](#{})", heading.to_lowercase().replace(' ', "-"))
}

fn table(header: &[&str], rows: impl Iterator<Item = String>) -> String {
    let head = [format!("| {} |", header.join(" | ")), format!("|{}", "---|".repeat(header.len()))];
    head.into_iter().chain(rows).collect::<Vec<_>>().join("\n")
}

/// Wraps a paragraph at 120 columns, but not inside code.
fn wrap(text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    let mut in_code = false;
    let is_break = |letter: char| {
        in_code ^= letter == '`';
        letter == ' ' && !in_code
    };
    for word in text.split(is_break) {
        match lines.last_mut() {
            Some(line) if line.len() + 1 + word.len() <= 120 => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}
