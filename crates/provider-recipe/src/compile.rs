//! Compiles the YAML of a provider recipe, and reports all errors in it.

mod outcomes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_journey::DocumentError;
use baton_journey::text::deserializer::read_fields;
use baton_journey::text::node::YamlNode;
use baton_journey::text::path::DocumentPath;
use baton_journey::text::{SourceText, yaml};
use baton_model::diagnostic::DiagnosticCode;
use baton_model::span::CalendarSpan;
use baton_model::taxonomy::ChannelKind;
use baton_model::value::Value;

use crate::document::{RecipeDocument, RequestDocument, ResponseRuleDocument};
use crate::expression::{RecipeExpression, text};
use crate::recipe::{AccountKeySpec, ListRecipe, Recipe};
use crate::request::{BodyEncoding, RequestTemplate};
use crate::responses::{ResponseClass, ResponseRule};
use crate::template::{EACH, ENTRY, StringTemplate, ValueTemplate, WHEN};
use crate::variables::{LIST_VARIABLES, RESPONSE_VARIABLES, variables};

/// The configuration keys that every provider may have, and that a recipe therefore cannot define.
const RESERVED_KEYS: [&str; 13] = [
    "type",
    "recipe",
    "endpoint",
    "hosts",
    "platforms",
    "in_flight_max",
    "per_second",
    "timeout_seconds",
    "stop_reply",
    "start_reply",
    "help_reply",
    "port",
    "security",
];

/// The most members of one request, all of whom are held in memory.
const BATCH_MAX: usize = 10_000;

impl Recipe {
    /// Parses and compiles a recipe. `name` identifies it in errors.
    pub fn read(name: &str, text: &str) -> Result<Self, Vec<DocumentError>> {
        let source = SourceText::new(name, text);
        let fault = |at, path, message| DocumentError {
            code: DiagnosticCode::InvalidValue,
            file: source.name.clone(),
            at,
            path,
            message,
        };
        let tree = yaml::parse(&source).map_err(|error| vec![fault(error.at, DocumentPath::root(), error.message)])?;
        let mut compiler = RecipeCompiler { tree: &tree, errors: Vec::new() };
        let recipe = match read_fields::<RecipeDocument>(&tree) {
            Ok(document) => compiler.recipe(document),
            Err(errors) => {
                let placed =
                    errors.into_iter().map(|error| fault(error.at.unwrap_or(tree.at), error.path, error.message));
                return Err(placed.collect());
            }
        };
        let faults: Vec<_> =
            compiler.errors.into_iter().map(|(path, message)| fault(tree.locate(&path), path, message)).collect();
        recipe.filter(|_| faults.is_empty()).ok_or(faults)
    }
}

/// Whether the provider has idempotency keys, and how long it keeps them.
fn idempotency(written: &Value) -> Result<(bool, Option<Duration>), String> {
    match written {
        Value::Null => Ok((false, None)),
        Value::Bool(has_keys) => Ok((*has_keys, None)),
        other => {
            let span =
                other.as_str().and_then(|text| text.parse::<CalendarSpan>().ok()).filter(CalendarSpan::is_positive);
            let window = span.and_then(|span| Duration::try_from_secs_f64(span.nominal_seconds()).ok());
            let expected = "must be `true`, `false`, or how long the provider keeps a key, such as `24h`";
            window.map(|window| (true, Some(window))).ok_or_else(|| expected.to_owned())
        }
    }
}

/// Compiles a recipe and collects errors. A method that fails records the error and returns `None`.
struct RecipeCompiler<'t> {
    tree: &'t YamlNode,
    errors: Vec<(DocumentPath, String)>,
}

impl RecipeCompiler<'_> {
    fn recipe(&mut self, mut document: RecipeDocument) -> Option<Recipe> {
        let (field, main) = self.main_request(&mut document)?;
        let channel = document.channel.unwrap_or(ChannelKind::Webhook);
        let RecipeDocument { ref platforms, ref hosts, .. } = document;
        let message_variables =
            document.channel.map_or(LIST_VARIABLES.to_vec(), |channel| variables(channel).collect());
        let (mut keys, mut secrets) = self.keys(&document, field, &main, &message_variables);
        let account_variables = keys.keys().map(String::as_str).filter(|key| !message_variables.contains(key));
        let names: Vec<&str> = message_variables.iter().copied().chain(account_variables).collect();
        let request = self.request(field, &main, &names);
        let list = self.list(&document, &main, &names);
        let request_variables = names.iter().copied().filter(|name| !RESPONSE_VARIABLES.contains(name));
        let response_variables: Vec<&str> = RESPONSE_VARIABLES.into_iter().chain(request_variables).collect();
        let path = DocumentPath::root().field("answers");
        let lines = document.answers.iter().enumerate();
        let response_rules: Vec<_> =
            lines.filter_map(|(at, line)| self.response_rule(line, &path.item(at), &response_variables)).collect();
        let variables = names.into_iter().map(str::to_owned).collect();
        let idempotency =
            self.ok_or_report(&DocumentPath::root().field("idempotent"), idempotency(&document.idempotent));
        self.require(
            document.answers.iter().any(|line| line.accepted.is_some()),
            "answers",
            "at least one entry must have `accepted`",
        );
        let is_push = channel == ChannelKind::Push;
        self.require(
            is_push != platforms.is_empty(),
            "platforms",
            "is required for `channel: push`, as in `[android]`, and not allowed for other channels",
        );
        let outcomes = document.outcomes.and_then(|outcomes| self.outcomes(outcomes, channel, &keys));
        for key in outcomes
            .iter()
            .flat_map(|outcomes| &outcomes.verification_methods)
            .flat_map(crate::verify::VerificationMethod::keys)
        {
            keys.entry((*key).to_owned()).or_insert(AccountKeySpec::Optional(Value::Null));
            secrets.insert((*key).to_owned());
        }
        let request = request?;
        let has_open_host =
            |request: &RequestTemplate| request.url.origin_expressions().any(|part| !keys.contains_key(part.source()));
        let is_open = has_open_host(&request) || list.as_ref().is_some_and(|list| has_open_host(&list.remove));
        self.require(
            is_open != hosts.is_empty(),
            "hosts",
            "must list the allowed hosts if the URL's host comes from the message, and is not allowed otherwise",
        );
        let (is_idempotent, idempotency_window) = idempotency?;
        Some(Recipe {
            channel,
            list,
            is_idempotent,
            idempotency_window,

            reserved_data: document.reserved_data,
            platforms: platforms.clone(),
            hosts: hosts.clone(),
            own_tracking: document.own_tracking,
            auth: main.auth,
            file_field: main.files,
            keys,
            secrets,
            variables,
            request,
            response_rules,
            outcomes,
        })
    }

    /// The request that has `auth`, with its field name.
    fn main_request(&mut self, document: &mut RecipeDocument) -> Option<(&'static str, RequestDocument)> {
        match (document.channel, document.request.take(), document.add.take(), &document.remove) {
            (Some(_), Some(request), None, None) => Some(("request", request)),
            (None, None, Some(add), Some(_)) => Some(("add", add)),
            _ => self.report(
                &DocumentPath::root(),
                "expected either `channel` and `request`, or for a sync `add` and `remove`",
            ),
        }
    }

    /// `None` for a recipe that sends messages.
    fn list(&mut self, document: &RecipeDocument, add: &RequestDocument, names: &[&str]) -> Option<ListRecipe> {
        let Some(remove) = &document.remove else {
            let is_plain = add.batch.is_none() && document.member_keys.is_empty() && !document.both_addresses;
            self.require(is_plain, "request", "sends one message: remove `batch`, `member_keys` and `both_addresses`");
            return None;
        };
        let is_about_address = |line: &ResponseRuleDocument| line.address_is_bad.is_some() || line.opted_out.is_some();
        self.require(
            !document.answers.iter().any(is_about_address),
            "answers",
            "a sync has no `address_is_bad` or `opted_out`: use `refused`",
        );
        self.require(
            remove.auth.is_none(),
            "remove.auth",
            "is not needed, because `add.auth` applies to both requests",
        );
        let [add_batch, remove_batch] = [("add.batch", add), ("remove.batch", remove)].map(|(field, request)| {
            let batch = request.batch.unwrap_or(1);
            self.require((1..=BATCH_MAX).contains(&batch), field, &format!("must be from 1 to {BATCH_MAX}"));
            batch
        });
        let remove = self.request("remove", remove, names)?;
        Some(ListRecipe {
            member_keys: document.member_keys.clone(),
            both_addresses: document.both_addresses,
            add_batch,
            remove_batch,
            remove,
        })
    }

    /// Returns the account settings that the recipe declares, and the names of the secret ones.
    fn keys(
        &mut self,
        document: &RecipeDocument,
        request_field: &str,
        main: &RequestDocument,
        variables: &[&str],
    ) -> (BTreeMap<String, AccountKeySpec>, BTreeSet<String>) {
        let needed = document.needs.iter().map(|name| ("needs", name, AccountKeySpec::Required));
        let optional =
            document.optional.iter().map(|(name, value)| ("optional", name, AccountKeySpec::Optional(value.clone())));
        let mut keys = BTreeMap::new();
        for (field, name, key) in needed.chain(optional) {
            let is_name = name.starts_with(|first: char| first.is_ascii_lowercase())
                && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_');
            // `from` may be a key too: an email's own sender overrides the account's.
            let is_taken =
                RESERVED_KEYS.contains(&name.as_str()) || variables.iter().any(|taken| taken == name && name != "from");
            let message = format!(
                "invalid key name `{name}`: expected a lower-case name that does not end in `_file` and is not already \
                 a message variable or a provider configuration key"
            );
            self.require(is_name && !is_taken && !name.ends_with("_file"), field, &message);
            keys.insert(name.clone(), key);
        }
        let (hidden, shown) = main.auth.as_ref().map_or_default(crate::RecipeAuth::keys);
        let auth = format!("{request_field}.auth");
        let of_auth = hidden.iter().chain(&shown).map(|name| (auth.as_str(), *name));
        for (field, name) in of_auth.chain(document.secrets.iter().map(|name| ("secrets", name))) {
            self.require(
                keys.contains_key(name),
                field,
                &format!("the key `{name}` is not declared: add it to `needs`"),
            );
        }
        (keys, hidden.into_iter().chain(&document.secrets).cloned().collect())
    }

    fn request(&mut self, field: &str, document: &RequestDocument, names: &[&str]) -> Option<RequestTemplate> {
        let RequestDocument { post, put, get, patch, delete, headers, json, form, .. } = document;
        let path = DocumentPath::root().field(field);
        let mut header = |(name, value): (&String, &Value)| {
            let path = path.field("headers").field(name);
            let lower = self.ok_or_report(&path, baton_source::header_name(name).map_err(|error| error.to_string()))?;
            Some((lower, self.shape(value, &path, names)?))
        };
        let headers = headers.iter().filter_map(&mut header).collect();
        let body = match (json, form) {
            (Some(json), None) => self.shape(json, &path.field("json"), names).map(|shape| (BodyEncoding::Json, shape)),
            (None, Some(form @ Value::Map(_))) => {
                self.shape(form, &path.field("form"), names).map(|shape| (BodyEncoding::Form, shape))
            }
            (None, None) => None,
            _ => self.report(&path.field("form"), "must be a map of fields, and cannot be combined with `json`"),
        };
        self.require(
            document.files.is_none() || form.is_some(),
            &format!("{field}.files"),
            "can only be used with `form`",
        );
        let methods = [("POST", post), ("PUT", put), ("GET", get), ("PATCH", patch), ("DELETE", delete)];
        let urls: Vec<_> = methods.into_iter().filter_map(|(method, url)| Some((method, url.as_ref()?))).collect();
        let [(method, url)] = urls[..] else {
            return self.report(&path, "must have exactly one URL, under `post`, `put`, `get`, `patch` or `delete`");
        };
        let path = path.field(&method.to_ascii_lowercase());
        if !["https://", "http://", "{{"].iter().any(|start| url.starts_with(start)) {
            return self.report(&path, "is not a URL: expected `https://…`");
        }
        Some(RequestTemplate {
            method,
            url: self.ok_or_report(&path, StringTemplate::compile(url, names))?,
            headers,
            body,
        })
    }

    fn shape(&mut self, value: &Value, path: &DocumentPath, names: &[&str]) -> Option<ValueTemplate> {
        Some(match value {
            Value::String(source) => {
                ValueTemplate::Text(self.ok_or_report(path, StringTemplate::compile(source, names))?)
            }
            Value::List(items) => ValueTemplate::List(
                items.iter().enumerate().filter_map(|(at, item)| self.shape(item, &path.item(at), names)).collect(),
            ),
            Value::Map(fields) if fields.contains_key(EACH) => {
                let mut fields = fields.clone();
                let list = self.expression(&text(&fields.remove(EACH)?), &path.field(EACH), names);
                let shape = self.shape(&Value::Map(fields), path, &[names, &[ENTRY]].concat());
                ValueTemplate::Each(list?, Box::new(shape?))
            }
            Value::Map(fields) => {
                if fields.iter().any(|(name, _)| name.starts_with('{')) {
                    return self.report(path, "is parsed as a YAML map: put it in quotes, as in `\"{{ to }}\"`");
                }
                let when = fields.get(WHEN).and_then(|when| self.expression(&text(when), &path.field(WHEN), names));
                let fields = fields.iter().filter(|(name, _)| *name != WHEN);
                let field = |(name, value): (&String, &Value)| {
                    Some((name.clone(), self.shape(value, &path.field(name), names)?))
                };
                ValueTemplate::Object { when, fields: fields.filter_map(field).collect() }
            }
            literal => ValueTemplate::Literal(literal.clone()),
        })
    }

    fn response_rule(
        &mut self,
        line: &ResponseRuleDocument,
        path: &DocumentPath,
        names: &[&str],
    ) -> Option<ResponseRule> {
        let meanings = [
            ("accepted", ResponseClass::Accepted, &line.accepted),
            ("refused", ResponseClass::Refused, &line.refused),
            ("address_is_bad", ResponseClass::InvalidAddress, &line.address_is_bad),
            ("opted_out", ResponseClass::OptedOut, &line.opted_out),
            ("our_fault", ResponseClass::AccountProblem, &line.our_fault),
            ("throttled", ResponseClass::Throttled, &line.throttled),
            ("postponed", ResponseClass::Postponed, &line.postponed),
            ("retry", ResponseClass::Retry, &line.retry),
            ("unknown", ResponseClass::Unknown, &line.unknown),
        ];
        let when = self.expression(&line.when, &path.field("when"), names);
        let written: Vec<_> =
            meanings.iter().filter_map(|(name, meaning, detail)| Some((name, *meaning, detail.as_ref()?))).collect();
        let [(name, meaning, detail)] = written[..] else {
            let names = baton_journey::suggestions::one_of(&meanings.map(|(name, ..)| name));
            return self.report(path, &format!("must have exactly one of {names}"));
        };
        let detail = match detail {
            Value::Bool(true) => None,
            Value::String(source) => self.expression(source, &path.field(name), names),
            _ => self.report(
                &path.field(name),
                "must be `true`, or an expression that selects what to keep from the response",
            ),
        };
        let after = line.after.as_ref().and_then(|after| self.expression(&text(after), &path.field("after"), names));
        Some(ResponseRule { when: when?, class: meaning, detail, after })
    }

    fn expression(&mut self, source: &str, path: &DocumentPath, names: &[&str]) -> Option<RecipeExpression> {
        self.ok_or_report(path, RecipeExpression::compile(source, names))
    }

    fn ok_or_report<T>(&mut self, path: &DocumentPath, result: Result<T, String>) -> Option<T> {
        result.map_err(|message| self.errors.push((path.clone(), message))).ok()
    }

    fn report<T>(&mut self, path: &DocumentPath, message: &str) -> Option<T> {
        self.ok_or_report(path, Err(message.to_owned()))
    }

    fn require(&mut self, holds: bool, field: &str, message: &str) {
        if !holds {
            self.errors.push((DocumentPath::root().join(field), message.to_owned()));
        }
    }
}
