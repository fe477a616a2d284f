//! From a document to a source: every fault is told, with its place.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::text_id::EventName;
use baton_model::value::{Value, ValueKind};
use baton_rules::{Formula, RuleError};

use crate::document::{LINES_MAX, LineDocument, LookupDocument, NameDocument, SourceDocument, TextOr, WebhookDocument};
use crate::line::{Line, LookupFormula, Name};
use crate::mapping::{DEPTH_MAX, variables};
use crate::shape::Shape;
use crate::signature::Scheme;
use crate::source::{BodyFormat, BrokerKind, Origin, Signature, Source, Start, Topic};

/// The longest name of a topic in Kafka.
const NAME_BYTES_MAX: usize = 249;

impl SourceDocument {
    /// Checks and compiles it. The paths of the faults begin at the document.
    pub fn compile(&self) -> Result<Source, Vec<RuleError>> {
        let mut cx = CompileContext { errors: Vec::new(), depth: 0 };
        if !self.id.as_str().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            cx.fault(
                "id",
                "a source id is used in a URL and in message ids, so it may contain only letters, digits, `-` and `_`",
            );
        }
        let origin = cx.origin(self);
        let each = cx.each(&self.each.0);
        let lines = match (self.events.as_deref(), self.format) {
            (None, BodyFormat::CloudEvents) => &[LineDocument::default()],
            (lines, _) => lines.unwrap_or_default(),
        };
        if !(1..=LINES_MAX).contains(&lines.len()) {
            let example = "`- {customer: item.user_id, event: Order Completed}`";
            cx.fault("events", format!("found {} entries: expected 1 to {LINES_MAX}, such as {example}", lines.len()));
        }
        let line = |(place, line)| cx.line(&format!("events[{place}]"), line, self.format);
        let lines = lines.iter().enumerate().map(line).collect();
        match origin {
            Some(origin) if cx.errors.is_empty() => Ok(Source {
                id: self.id.clone(),
                origin,
                is_paused: self.paused,
                format: self.format,
                each,
                lines,
                numbers: Vec::new(),
            }),
            _ => Err(cx.errors),
        }
    }
}

/// The faults so far, and how many lists lie around what is compiled. What has a fault is left out.
struct CompileContext {
    errors: Vec<RuleError>,
    depth: usize,
}

impl CompileContext {
    fn fault(&mut self, path: &str, message: impl Into<String>) {
        self.errors.push(RuleError {
            code: DiagnosticCode::InvalidValue,
            path: path.to_owned(),
            message: message.into(),
        });
    }

    fn origin(&mut self, document: &SourceDocument) -> Option<Origin> {
        match (&document.webhook, &document.kafka, &document.nats) {
            (Some(webhook), None, None) => Some(Origin::Webhook(self.signature(webhook))),
            (None, Some(kafka), None) => {
                Some(self.topic(BrokerKind::Kafka, &kafka.connection, ("topic", &kafka.topic), kafka.start))
            }
            (None, None, Some(nats)) => {
                Some(self.topic(BrokerKind::Nats, &nats.connection, ("stream", &nats.stream), nats.start))
            }
            _ => {
                let ways =
                    "`webhook: {}`, `kafka: {connection: ..., topic: ...}` or `nats: {connection: ..., stream: ...}`";
                self.fault("", format!("a source needs exactly one of {ways}"));
                None
            }
        }
    }

    fn topic(&mut self, kind: BrokerKind, connection: &str, (field, name): (&str, &str), start: Start) -> Origin {
        self.check_name(&format!("{}.connection", kind.name()), connection, "-_");
        let signs = if kind == BrokerKind::Kafka { "-_." } else { "-_" };
        self.check_name(&format!("{}.{field}", kind.name()), name, signs);
        Origin::Topic(Topic { kind, connection: connection.to_owned(), name: name.to_owned(), start })
    }

    /// The name is not repeated: it may be a secret in the wrong place.
    fn check_name(&mut self, path: &str, name: &str, signs: &str) {
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c));
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            self.fault(
                path,
                format!(
                    "invalid name: expected 1 to {NAME_BYTES_MAX} characters, each a letter, a digit or one of \
                     `{signs}`"
                ),
            );
        }
    }

    fn signature(&mut self, webhook: &WebhookDocument) -> Option<Signature> {
        const NAME_IT: &str = "use the name of an entry in `sources.secrets` in the node configuration";
        let (verify, secret) = match (&webhook.verify, &webhook.secret) {
            (None, None) => return None,
            (Some(verify), Some(secret)) => (verify, secret),
            (None, Some(_)) => {
                self.fault(
                    "webhook.verify",
                    "`secret` needs `verify`: specify how requests are signed, or remove `secret`",
                );
                return None;
            }
            (Some(_), None) => {
                self.fault("webhook.secret", format!("`verify` needs `secret`: {NAME_IT}"));
                return None;
            }
        };
        if secret.starts_with("whsec_") {
            self.fault(
                "webhook.secret",
                format!(
                    "this looks like the secret itself, which anyone with read access to documents could see: {NAME_IT}"
                ),
            );
        } else {
            self.check_name("webhook.secret", secret, "-_");
        }
        let scheme = match verify {
            TextOr::Text(name) => Scheme::named(name).map_err(|message| ("", message)),
            TextOr::Map(document) => Scheme::of(document),
        };
        let path = |field: &str| format!("webhook.verify.{field}").trim_end_matches('.').to_owned();
        let scheme = scheme.map_err(|(field, message)| self.fault(&path(field), message)).ok()?;
        Some(Signature { scheme, secret: secret.clone() })
    }

    fn each(&mut self, lists: &[String]) -> Vec<Formula> {
        if lists.len() > DEPTH_MAX {
            self.fault("each", format!("too many nested lists: found {}, but the limit is {DEPTH_MAX}", lists.len()));
        }
        let mut each = Vec::new();
        for (place, list) in lists.iter().take(DEPTH_MAX).enumerate() {
            let path = if lists.len() == 1 { "each".to_owned() } else { format!("each[{place}]") };
            each.extend(self.formula(&path, list, &[ValueKind::List, ValueKind::Map]));
            self.depth += 1;
        }
        each
    }

    fn line(&mut self, path: &str, document: &LineDocument, format: BodyFormat) -> Line {
        let at = |field: &str| format!("{path}.{field}");
        let is_cloud = format == BodyFormat::CloudEvents;
        let says_traits_only = document.traits.is_some() && document.properties.is_none();
        let name = match &document.event {
            Some(TextOr::Text(name)) => self.name(&at("event"), name),
            Some(TextOr::Map(NameDocument { expr })) => {
                self.formula(&at("event.expr"), expr, &[ValueKind::Text]).map(Name::Computed)
            }
            None if says_traits_only => None,
            None if is_cloud => self.formula(path, "body.type", &[]).map(Name::Computed),
            None => {
                self.fault(
                    &at("event"),
                    "missing field `event`: add an event name such as `Order Completed`, or set only `traits`",
                );
                None
            }
        };
        let subject = [TextOr::Text("body.subject".to_owned())];
        let ways = document.customer.as_ref().map_or(if is_cloud { &subject } else { &[][..] }, |ways| &ways.0);
        if ways.is_empty() {
            let examples = "`item.user_id` or `{trait: email, is: item.email}`";
            self.fault(
                &at("customer"),
                format!("missing field `customer`: specify how to identify the customer, such as {examples}"),
            );
        }
        let timestamp = document.timestamp.as_deref().or(is_cloud.then_some("body.time"));
        let properties = match &document.properties {
            None if is_cloud && name.is_some() => Some(Shape::CloudData),
            properties => self.object(&at("properties"), properties.as_ref()),
        };
        Line {
            when: document.when.as_ref().and_then(|when| self.formula(&at("when"), when, &[ValueKind::Bool])),
            customer: ways
                .iter()
                .enumerate()
                .filter_map(|(place, way)| self.way(&at("customer"), place, way))
                .collect(),
            name,
            id: document.id.as_ref().and_then(|id| self.formula(&at("id"), id, &[])),
            id_is_of_item: document.id.as_deref().is_some_and(reads_item),
            timestamp: timestamp.and_then(|time| {
                self.formula(&at("timestamp"), time, &[ValueKind::Instant, ValueKind::Text, ValueKind::Number])
            }),
            historical: document.historical,
            traits: self.object(&at("traits"), document.traits.as_ref()),
            properties,
            context: self.object(&at("context"), document.context.as_ref()),
        }
    }

    fn name(&mut self, path: &str, name: &str) -> Option<Name> {
        let is_path = |variable: &&str| name.strip_prefix(variable).is_some_and(|rest| rest.starts_with(['.', '[']));
        if ["body", "item", "headers"].iter().any(is_path) {
            let computed = Value::from(name);
            let literal = Value::from(format!("'{name}'").as_str());
            self.fault(
                path,
                format!(
                    "`event` is a literal name, but this looks like an expression: write `{{expr: {computed}}}` to \
                     evaluate it, or `{{expr: {literal}}}` to use it as the name"
                ),
            );
        }
        EventName::new(name.trim()).map(Name::Fixed).map_err(|error| self.fault(path, error.to_string())).ok()
    }

    fn way(&mut self, path: &str, place: usize, way: &TextOr<LookupDocument>) -> Option<LookupFormula> {
        let path = format!("{path}[{place}]");
        let kinds = [ValueKind::Text, ValueKind::Number];
        match way {
            TextOr::Text(id) => Some(LookupFormula { address: None, value: self.formula(&path, id, &kinds)? }),
            TextOr::Map(LookupDocument { r#trait, is }) => {
                Some(LookupFormula { address: Some(*r#trait), value: self.formula(&format!("{path}.is"), is, &kinds)? })
            }
        }
    }

    /// `traits`, `properties` or `context`.
    fn object(&mut self, path: &str, written: Option<&Value>) -> Option<Shape> {
        match written? {
            Value::String(source) => self.formula(path, source, &[ValueKind::Map]).map(Shape::Computed),
            Value::Map(fields) => {
                let field = |(name, value): (&String, &Value)| {
                    Some((name.clone(), self.field(&format!("{path}.{name}"), value)?))
                };
                Some(Shape::Object(fields.iter().filter_map(field).collect()))
            }
            _ => {
                self.fault(path, "expected an object such as `{total: item.total}`, or an expression that returns one");
                None
            }
        }
    }

    /// As values are written in journeys: a text is an expression, and `{value: ..}` stands for whatever it holds.
    fn field(&mut self, path: &str, written: &Value) -> Option<Shape> {
        let is_digits = |text: &str| text.len() > 1 && text.bytes().skip(1).all(|byte| byte.is_ascii_digit());
        match written {
            // A postcode or a phone number: an expression would count with it.
            Value::String(text) if text.starts_with(['0', '+']) && is_digits(text) => {
                Some(Shape::Literal(written.clone()))
            }
            Value::String(source) => {
                let known = self.errors.len();
                let formula = self.formula(path, source, &[]);
                for error in &mut self.errors[known..] {
                    error.message = format!("{} (for a literal string, write `{{value: {written}}}`)", error.message);
                }
                formula.map(Shape::Computed)
            }
            Value::Map(fields) => match fields.get("value") {
                Some(value) if fields.len() == 1 => Some(Shape::Literal(value.clone())),
                _ => self.object(path, Some(written)),
            },
            literal => Some(Shape::Literal(literal.clone())),
        }
    }

    /// An expression that gives one of those kinds, if any are named.
    fn formula(&mut self, path: &str, source: &str, kinds: &[ValueKind]) -> Option<Formula> {
        let compiled = Formula::compile(source, variables(self.depth));
        let errors = compiled.as_ref().err().into_iter().flatten();
        self.errors.extend(errors.map(|error| RuleError { path: path.to_owned(), ..error.clone() }));
        let formula = compiled.ok()?;
        if let Some((kind, meant)) = formula.kind().filter(|kind| !kinds.contains(kind)).zip(kinds.first()) {
            self.fault(path, format!("`{source}` is {kind}: expected an expression that returns {meant}"));
        }
        if let Some(name) = header_with_capitals(source) {
            self.fault(path, format!("header names must be in lower case: write `{}`", name.to_ascii_lowercase()));
        }
        Some(formula)
    }
}

/// Whether a valid expression needs the variable `item`.
fn reads_item(source: &str) -> bool {
    let others: Vec<&str> = variables(DEPTH_MAX).iter().copied().filter(|name| *name != "item").collect();
    Formula::compile(source, &others).is_err()
}

/// The name of a header that an expression asks for in vain.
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
