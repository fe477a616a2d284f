//! Compiles a `Source` document, and reports every error with its path.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::text_id::EventName;
use baton_model::value::{Value, ValueKind};
use baton_rules::{Formula, RuleError};

use crate::document::{
    EventMappingDocument, LookupDocument, MAPPINGS_MAX, NameDocument, SourceDocument, StringOrMap, WebhookDocument,
};
use crate::event_mapping::{EventMapping, EventNameSpec, LookupFormula};
use crate::field_template::FieldTemplate;
use crate::mapping::{DEPTH_MAX, variables};
use crate::signature::SignatureScheme;
use crate::source::{BodyFormat, BrokerKind, BrokerTopic, Source, SourceOrigin, StartPosition, WebhookSignature};

/// The longest name of a topic in Kafka.
const NAME_BYTES_MAX: usize = 249;

impl SourceDocument {
    /// Validates and compiles the document. Error paths are relative to it.
    pub fn compile(&self) -> Result<Source, Vec<RuleError>> {
        let mut cx = CompileContext { errors: Vec::new(), depth: 0 };
        if !self.id.as_str().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            cx.report(
                "id",
                "a source id is used in a URL and in message ids, so it may contain only letters, digits, `-` and `_`",
            );
        }
        let origin = cx.origin(self);
        let each = cx.each(&self.each.0);
        let lines = match (self.events.as_deref(), self.format) {
            (None, BodyFormat::CloudEvents) => &[EventMappingDocument::default()],
            (lines, _) => lines.unwrap_or_default(),
        };
        if !(1..=MAPPINGS_MAX).contains(&lines.len()) {
            let example = "`- {customer: item.user_id, event: Order Completed}`";
            cx.report(
                "events",
                format!("found {} entries: expected 1 to {MAPPINGS_MAX}, such as {example}", lines.len()),
            );
        }
        let line = |(index, line)| cx.event_mapping(&format!("events[{index}]"), line, self.format);
        let lines = lines.iter().enumerate().map(line).collect();
        match origin {
            Some(origin) if cx.errors.is_empty() => Ok(Source {
                id: self.id.clone(),
                origin,
                is_paused: self.paused,
                format: self.format,
                each,
                mappings: lines,
                numbers: Vec::new(),
            }),
            _ => Err(cx.errors),
        }
    }
}

/// The errors so far, and the nesting depth of `each` lists. Invalid parts are omitted from the result.
struct CompileContext {
    errors: Vec<RuleError>,
    depth: usize,
}

impl CompileContext {
    fn report(&mut self, path: &str, message: impl Into<String>) {
        self.errors.push(RuleError {
            code: DiagnosticCode::InvalidValue,
            path: path.to_owned(),
            message: message.into(),
        });
    }

    fn origin(&mut self, document: &SourceDocument) -> Option<SourceOrigin> {
        match (&document.webhook, &document.kafka, &document.nats) {
            (Some(webhook), None, None) => Some(SourceOrigin::Webhook(self.signature(webhook))),
            (None, Some(kafka), None) => {
                Some(self.topic(BrokerKind::Kafka, &kafka.connection, "topic", &kafka.topic, kafka.start))
            }
            (None, None, Some(nats)) => {
                Some(self.topic(BrokerKind::Nats, &nats.connection, "stream", &nats.stream, nats.start))
            }
            _ => {
                let origins =
                    "`webhook: {}`, `kafka: {connection: ..., topic: ...}` or `nats: {connection: ..., stream: ...}`";
                self.report("", format!("a source needs exactly one of {origins}"));
                None
            }
        }
    }

    fn topic(
        &mut self,
        kind: BrokerKind,
        connection: &str,
        field: &str,
        name: &str,
        start: StartPosition,
    ) -> SourceOrigin {
        self.check_name(&format!("{}.connection", kind.name()), connection, "-_");
        let punctuation = if kind == BrokerKind::Kafka { "-_." } else { "-_" };
        self.check_name(&format!("{}.{field}", kind.name()), name, punctuation);
        SourceOrigin::Topic(BrokerTopic { kind, connection: connection.to_owned(), name: name.to_owned(), start })
    }

    /// Validates a name. The error does not quote it, because it may be a misplaced secret.
    fn check_name(&mut self, path: &str, name: &str, punctuation: &str) {
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c));
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            self.report(
                path,
                format!(
                    "invalid name: expected 1 to {NAME_BYTES_MAX} characters, each a letter, a digit or one of \
                     `{punctuation}`"
                ),
            );
        }
    }

    fn signature(&mut self, webhook: &WebhookDocument) -> Option<WebhookSignature> {
        const NAME_IT: &str = "use the name of an entry in `sources.secrets` in the node configuration";
        let (verify, secret) = match (&webhook.verify, &webhook.secret) {
            (None, None) => return None,
            (Some(verify), Some(secret)) => (verify, secret),
            (None, Some(_)) => {
                self.report(
                    "webhook.verify",
                    "`secret` needs `verify`: specify how requests are signed, or remove `secret`",
                );
                return None;
            }
            (Some(_), None) => {
                self.report("webhook.secret", format!("`verify` needs `secret`: {NAME_IT}"));
                return None;
            }
        };
        if secret.starts_with("whsec_") {
            self.report(
                "webhook.secret",
                format!(
                    "this looks like the secret itself, which anyone with read access to documents could see: {NAME_IT}"
                ),
            );
        } else {
            self.check_name("webhook.secret", secret, "-_");
        }
        let scheme = match verify {
            StringOrMap::Text(name) => SignatureScheme::from_name(name).map_err(|error| ("", error.to_string())),
            StringOrMap::Map(document) => SignatureScheme::from_document(document),
        };
        let path = |field: &str| format!("webhook.verify.{field}").trim_end_matches('.').to_owned();
        let scheme = scheme.map_err(|(field, message)| self.report(&path(field), message)).ok()?;
        Some(WebhookSignature { scheme, secret: secret.clone() })
    }

    fn each(&mut self, lists: &[String]) -> Vec<Formula> {
        if lists.len() > DEPTH_MAX {
            self.report("each", format!("too many nested lists: found {}, but the limit is {DEPTH_MAX}", lists.len()));
        }
        let mut each = Vec::new();
        for (index, list) in lists.iter().take(DEPTH_MAX).enumerate() {
            let path = if lists.len() == 1 { "each".to_owned() } else { format!("each[{index}]") };
            each.extend(self.formula(&path, list, &[ValueKind::List, ValueKind::Map]));
            self.depth += 1;
        }
        each
    }

    fn event_mapping(&mut self, path: &str, document: &EventMappingDocument, format: BodyFormat) -> EventMapping {
        let at = |field: &str| format!("{path}.{field}");
        let is_cloud = format == BodyFormat::CloudEvents;
        let has_only_traits = document.traits.is_some() && document.properties.is_none();
        let name = match &document.event {
            Some(StringOrMap::Text(name)) => self.name(&at("event"), name),
            Some(StringOrMap::Map(NameDocument { expr })) => {
                self.formula(&at("event.expr"), expr, &[ValueKind::Text]).map(EventNameSpec::Computed)
            }
            None if has_only_traits => None,
            None if is_cloud => self.formula(path, "body.type", &[]).map(EventNameSpec::Computed),
            None => {
                self.report(
                    &at("event"),
                    "missing field `event`: add an event name such as `Order Completed`, or set only `traits`",
                );
                None
            }
        };
        let subject = [StringOrMap::Text("body.subject".to_owned())];
        let lookups =
            document.customer.as_ref().map_or(if is_cloud { &subject } else { &[][..] }, |lookups| &lookups.0);
        if lookups.is_empty() {
            let examples = "`item.user_id` or `{trait: email, is: item.email}`";
            self.report(
                &at("customer"),
                format!("missing field `customer`: specify how to identify the customer, such as {examples}"),
            );
        }
        let timestamp = document.timestamp.as_deref().or(is_cloud.then_some("body.time"));
        let properties = match &document.properties {
            None if is_cloud && name.is_some() => Some(FieldTemplate::CloudData),
            properties => self.object(&at("properties"), properties.as_ref()),
        };
        EventMapping {
            when: document.when.as_ref().and_then(|when| self.formula(&at("when"), when, &[ValueKind::Bool])),
            customer: lookups
                .iter()
                .enumerate()
                .filter_map(|(index, lookup)| self.lookup(&at("customer"), index, lookup))
                .collect(),
            name,
            id: document.id.as_ref().and_then(|id| self.formula(&at("id"), id, &[])),
            id_reads_item: document.id.as_deref().is_some_and(reads_item),
            timestamp: timestamp.and_then(|time| {
                self.formula(&at("timestamp"), time, &[ValueKind::Instant, ValueKind::Text, ValueKind::Number])
            }),
            historical: document.historical,
            traits: self.object(&at("traits"), document.traits.as_ref()),
            properties,
            context: self.object(&at("context"), document.context.as_ref()),
        }
    }

    fn name(&mut self, path: &str, name: &str) -> Option<EventNameSpec> {
        let is_path = |variable: &&str| name.strip_prefix(variable).is_some_and(|rest| rest.starts_with(['.', '[']));
        if ["body", "item", "headers"].iter().any(is_path) {
            let computed = Value::from(name);
            let literal = Value::from(format!("'{name}'").as_str());
            self.report(
                path,
                format!(
                    "`event` is a literal name, but this looks like an expression: write `{{expr: {computed}}}` to \
                     evaluate it, or `{{expr: {literal}}}` to use it as the name"
                ),
            );
        }
        EventName::new(name.trim()).map(EventNameSpec::Fixed).map_err(|error| self.report(path, error.to_string())).ok()
    }

    fn lookup(&mut self, path: &str, index: usize, lookup: &StringOrMap<LookupDocument>) -> Option<LookupFormula> {
        let path = format!("{path}[{index}]");
        let kinds = [ValueKind::Text, ValueKind::Number];
        match lookup {
            StringOrMap::Text(id) => Some(LookupFormula { address: None, value: self.formula(&path, id, &kinds)? }),
            StringOrMap::Map(LookupDocument { r#trait, is }) => {
                Some(LookupFormula { address: Some(*r#trait), value: self.formula(&format!("{path}.is"), is, &kinds)? })
            }
        }
    }

    /// Compiles `traits`, `properties` or `context`.
    fn object(&mut self, path: &str, written: Option<&Value>) -> Option<FieldTemplate> {
        match written? {
            Value::String(source) => self.formula(path, source, &[ValueKind::Map]).map(FieldTemplate::Computed),
            Value::Map(fields) => {
                let field = |(name, value): (&String, &Value)| {
                    Some((name.clone(), self.field(&format!("{path}.{name}"), value)?))
                };
                Some(FieldTemplate::Object(fields.iter().filter_map(field).collect()))
            }
            _ => {
                self.report(
                    path,
                    "expected an object such as `{total: item.total}`, or an expression that returns one",
                );
                None
            }
        }
    }

    /// Compiles a field with the syntax of journeys: a string is an expression, and `{value: ..}` is a literal.
    fn field(&mut self, path: &str, written: &Value) -> Option<FieldTemplate> {
        let is_digits = |text: &str| text.len() > 1 && text.bytes().skip(1).all(|byte| byte.is_ascii_digit());
        match written {
            // A postcode or phone number, which an expression would treat as a number.
            Value::String(text) if text.starts_with(['0', '+']) && is_digits(text) => {
                Some(FieldTemplate::Literal(written.clone()))
            }
            Value::String(source) => {
                let known = self.errors.len();
                let formula = self.formula(path, source, &[]);
                for error in &mut self.errors[known..] {
                    error.message = format!("{} (for a literal string, write `{{value: {written}}}`)", error.message);
                }
                formula.map(FieldTemplate::Computed)
            }
            Value::Map(fields) => match fields.get("value") {
                Some(value) if fields.len() == 1 => Some(FieldTemplate::Literal(value.clone())),
                _ => self.object(path, Some(written)),
            },
            literal => Some(FieldTemplate::Literal(literal.clone())),
        }
    }

    /// Compiles an expression that must return one of `kinds`, unless that is empty.
    fn formula(&mut self, path: &str, source: &str, kinds: &[ValueKind]) -> Option<Formula> {
        let compiled = Formula::compile(source, variables(self.depth));
        let errors = compiled.as_ref().err().into_iter().flatten();
        self.errors.extend(errors.map(|error| RuleError { path: path.to_owned(), ..error.clone() }));
        let formula = compiled.ok()?;
        if let Some((kind, meant)) = formula.kind().filter(|kind| !kinds.contains(kind)).zip(kinds.first()) {
            self.report(path, format!("`{source}` is {kind}: expected an expression that returns {meant}"));
        }
        if let Some(name) = header_with_capitals(source) {
            self.report(path, format!("header names must be in lower case: write `{}`", name.to_ascii_lowercase()));
        }
        Some(formula)
    }
}

/// Whether a valid expression needs the variable `item`.
fn reads_item(source: &str) -> bool {
    let others: Vec<&str> = variables(DEPTH_MAX).iter().copied().filter(|name| *name != "item").collect();
    Formula::compile(source, &others).is_err()
}

/// Finds a header name with capitals in an expression. It could never match, because header names are lower case.
fn header_with_capitals(source: &str) -> Option<&str> {
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    source.match_indices("headers").find_map(|(at, word)| {
        let is_variable = !source[..at].ends_with(|c| is_in_name(c) || c == '.');
        let rest = &source[at + word.len()..];
        let name = match rest.strip_prefix(['.']) {
            Some(field) => field.split(|c| !is_in_name(c)).next(),
            None => rest.strip_prefix('[')?.strip_prefix(['\'', '"'])?.split(['\'', '"']).next(),
        };
        name.filter(|name| is_variable && name.contains(|c: char| c.is_ascii_uppercase()))
    })
}
