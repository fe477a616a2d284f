//! Converts PostHog actions to steps.

use serde_json::{Map, Value, json};

use super::condition::{PropertyScope, events, has_conditions, names_events, properties};
use super::flow::{self, WorkflowGraph};
use super::text::WorkflowVariables;
use crate::document::{ImportedDocument, ImportedTemplate};
use crate::graph::{ConvertedNode, StepGraph, slug};
use crate::report::ConversionReport;
use crate::rule;

/// The days of the week; documents write the first three letters.
const DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// Converts one action to a step.
pub(super) struct ActionConverter<'a, 'b> {
    pub(super) flow: &'b WorkflowGraph<'a>,
    pub(super) graph: &'b StepGraph<'a>,
    pub(super) journey: &'b str,
    pub(super) topic: Option<&'b str>,
    pub(super) key: &'a str,
}

impl<'a> ActionConverter<'a, '_> {
    pub(super) fn convert(&self, report: &mut ConversionReport) -> ConvertedNode<'a> {
        let action = self.flow.action(self.key);
        let kind = action["type"].as_str().unwrap_or_default();
        let config = &action["config"];
        let note = |report: &mut ConversionReport, text: String| report.note(&self.location(), text);
        if !action["output_variable"].is_null() {
            note(report, "its output variables were not converted".to_owned());
        }
        let is_message = ["function_email", "function_sms", "function_push"].contains(&kind);
        let drawn = match kind {
            _ if !is_message && has_conditions(&action["filters"]) => {
                let text = "PostHog skips this step for people who do not match its filters: add a `branch` before \
                            it, and define the step yourself";
                note(report, text.to_owned());
                Value::Null
            }
            _ if is_message => self.message(action, report).map_or(Value::Null, |message| json!({"message": message})),
            "delay" => json!({"delay": self.delay(config, report)}),
            "wait_until_time_window" => json!({"time_window": self.window(config, report)}),
            "wait_until_condition" => self.wait(config, report),
            "conditional_branch" => json!({"branch": self.branch(config, report)}),
            "random_cohort_branch" => json!({"split": self.split(config)}),
            "function" if config["template_id"] == "template-webhook" => json!({"call": self.call(config, report)}),
            "exit" => {
                let reason = config["reason"].as_str().filter(|reason| !reason.is_empty()).unwrap_or("completed");
                json!({"exit": slug(reason).replace('-', "_")})
            }
            other => {
                let template = config["template_id"].as_str().map_or_default(|id| format!(" with `{id}`"));
                note(report, format!("Baton has no equivalent of `{other}`{template}: define this step yourself"));
                Value::Null
            }
        };
        let leads = ["wait_for", "branch", "split", "exit"].iter().any(|kind| drawn.get(kind).is_some());
        let next = (!leads).then(|| self.flow.next(self.key));
        ConvertedNode {
            name: action["name"].as_str().filter(|name| !name.is_empty()).map(ToOwned::to_owned),
            action: drawn,
            next,
        }
    }

    fn location(&self) -> String {
        format!("journey {}, step {}", self.journey, self.graph.id(self.key))
    }

    /// The step that the condition of that number leads to.
    fn branch_target(&self, index: usize) -> &str {
        self.graph.id(self.flow.branch(self.key, index))
    }

    fn otherwise(&self) -> &str {
        self.graph.id(self.flow.next(self.key))
    }

    /// Converts filters to a rule, or to a placeholder if they have no equivalent.
    fn when(&self, filters: &Value, report: &mut ConversionReport) -> Value {
        let rules = if names_events(filters) {
            Err("an event filter outside a wait step".to_owned())
        } else {
            properties(filters, PropertyScope::Enrolment)
        };
        rules.map_or_else(
            |what| {
                report.note(&self.location(), format!("a condition is a placeholder: cannot convert {what}"));
                rule::placeholder(&what)
            },
            rule::all,
        )
    }

    fn delay(&self, config: &Value, report: &mut ConversionReport) -> Value {
        if let Some(length) = config["delay_duration"].as_str() {
            return json!({"for": duration(length)});
        }
        let expression = config["delay_until"]["expression"].as_str().unwrap_or_default();
        let mut variables = WorkflowVariables::default();
        variables.hog(&format!("{{{expression}}}"), ToOwned::to_owned, &mut Vec::new());
        let at = variables.step_vars().into_iter().map(|(_, at)| at).next().unwrap_or_else(|| {
            report.note(&self.location(), format!("the time is a placeholder: rewrite `{expression}` in CEL"));
            json!(format!("? {expression}"))
        });
        let text = "the date must include a UTC offset, as in `2026-03-01T09:00:00+01:00`, or the step fails";
        report.note(&self.location(), text);
        let mut until = json!({"at": at});
        if let Some(offset) = config["delay_until"]["offset"].as_str().filter(|offset| !offset.is_empty()) {
            let length = duration(offset.trim_start_matches(['-', '+'])).to_uppercase();
            until["offset"] = json!(format!("{}PT{length}", if offset.starts_with('-') { "-" } else { "" }));
        }
        json!({"until": until})
    }

    fn window(&self, config: &Value, report: &mut ConversionReport) -> Value {
        let time = |index: usize, any: &str| config["time"][index].as_str().unwrap_or(any).to_owned();
        let mut window = json!({"from": time(0, "00:00"), "to": time(1, "23:59")});
        let short = |day: &Value| day.as_str().filter(|day| DAYS.contains(day)).map(|day| day[..3].to_owned());
        match (&config["day"], config["day"].as_str()) {
            (_, Some("weekday")) => window["days"] = json!(["mon..fri"]),
            (_, Some("weekend")) => window["days"] = json!(["sat", "sun"]),
            (Value::Array(days), _) => window["days"] = json!(days.iter().filter_map(short).collect::<Vec<_>>()),
            _ => (),
        }
        match config["timezone"].as_str().filter(|zone| !zone.is_empty()) {
            Some(zone) if config["use_person_timezone"] != true => window["timezone"] = json!(zone),
            _ => report.note(&self.location(), "the time window uses each customer's own time zone"),
        }
        window
    }

    fn wait(&self, config: &Value, report: &mut ConversionReport) -> Value {
        let condition = &config["condition"]["filters"];
        let sources = config["events"].as_array().into_iter().flatten().map(|event| &event["filters"]);
        let mut branches = Vec::new();
        for filters in sources.chain([condition]).filter(|filters| has_conditions(filters)) {
            match events(filters) {
                Ok(events) if events.is_empty() => branches.push(json!({"when": self.when(filters, report)})),
                Ok(events) => branches.extend(events),
                Err(what) => {
                    report.note(&self.location(), format!("a condition is a placeholder: cannot convert {what}"));
                    branches.push(json!({"when": rule::placeholder(&what)}));
                }
            }
        }
        for branch in &mut branches {
            branch["then"] = json!(self.branch_target(0));
        }
        let timeout = duration(config["max_wait_duration"].as_str().unwrap_or_default());
        if branches.is_empty() {
            return json!({"delay": {"for": timeout}});
        }
        json!({"wait_for": {"branches": branches, "timeout": timeout, "on_timeout": self.otherwise()}})
    }

    fn branch(&self, config: &Value, report: &mut ConversionReport) -> Value {
        let conditions = config["conditions"].as_array().into_iter().flatten().enumerate();
        let cases: Vec<Value> = conditions
            .map(|(index, condition)| {
                let when = self.when(&condition["filters"], report);
                json!({"when": when, "then": self.branch_target(index)})
            })
            .collect();
        json!({"cases": cases, "else": self.otherwise()})
    }

    fn split(&self, config: &Value) -> Value {
        let cohorts: Vec<&Value> = config["cohorts"].as_array().into_iter().flatten().collect();
        let percent = |cohort: &Value| cohort["percentage"].as_f64().unwrap_or_default();
        let sum: f64 = cohorts.iter().map(|cohort| percent(cohort)).sum();
        let variants = cohorts.iter().enumerate().map(|(index, cohort)| {
            let id = cohort["name"].as_str().filter(|name| !name.is_empty());
            let id = id.map_or_else(|| (index + 1).to_string(), ToOwned::to_owned);
            json!({"id": id, "weight": rule::share(percent(cohort), sum), "then": self.branch_target(index)})
        });
        let experiment = format!("{}/{}", self.journey, self.graph.id(self.key));
        json!({"experiment": experiment, "variants": variants.collect::<Vec<_>>()})
    }

    /// Whether a message goes to the customer. Adds a note about any other recipient.
    fn is_to_customer(&self, config: &Value, report: &mut ConversionReport) -> bool {
        let email = &config["inputs"]["email"]["value"];
        let inputs = &config["inputs"];
        let written = |recipient: &Value| {
            let text = recipient.as_str().unwrap_or_default();
            text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '{' | '}')).to_owned()
        };
        let to = if email["to"].is_string() { &email["to"] } else { &email["to"]["email"] };
        let recipients = [(written(to), "email"), (written(&inputs["to_number"]["value"]), "phone")];
        let others: Vec<&String> = recipients
            .iter()
            .filter(|(to, own)| !to.is_empty() && *to != format!("person.properties.{own}"))
            .map(|(to, _)| to)
            .collect();
        for to in &others {
            let text = format!(
                "the recipient is `{to}`, but Baton sends messages only to the customer: use a `call`, or define this \
                 step yourself"
            );
            report.note(&self.location(), text);
        }
        if ["cc", "bcc"].iter().any(|copy| email[*copy].as_str().is_some_and(|to| !to.is_empty())) {
            report.note(&self.location(), "`cc` and `bcc` were not converted, so no copies are sent");
        }
        others.is_empty()
    }

    fn message(&self, action: &Value, report: &mut ConversionReport) -> Option<Value> {
        let config = &action["config"];
        let input = |name: &str| &config["inputs"][name];
        let email = &input("email")["value"];
        let (channel, subject, text, html) = match action["type"].as_str().unwrap_or_default() {
            "function_email" => ("email", &email["subject"], &email["text"], &email["html"]),
            "function_sms" => ("sms", &Value::Null, &input("message")["value"], &Value::Null),
            _ => ("push", &input("title")["value"], &input("body")["value"], &Value::Null),
        };
        if !self.is_to_customer(config, report) {
            return None;
        }
        report.channel(channel);
        let mut variables = WorkflowVariables::default();
        let mut left = Vec::new();
        let mut read = |text: &Value| {
            let text = text.as_str().filter(|text| !text.is_empty())?;
            let is_liquid = text.contains("{{") || text.contains("{%") || input("email")["templating"] == "liquid";
            Some(if is_liquid {
                variables.liquid(text, &mut left)
            } else {
                variables.hog(text, |id| format!("{{{{ vars.{id} }}}}"), &mut left)
            })
        };
        let subject = read(subject);
        let html = read(html);
        let text = read(text).or_else(|| html.as_deref().map(html_to_text));
        for markup in left {
            report.note(&self.location(), format!("the content uses `{markup}`, which has no equivalent: replace it"));
        }
        if email["from"]["email"].is_string() {
            report.note(
                &self.location(),
                format!("the sender is {}: set it as `from` on a provider", email["from"]["email"]),
            );
        }
        let id = format!("{}-{}", self.journey, self.graph.id(self.key));
        let mut message = json!({"channel": channel, "template": id});
        if !variables.step_vars().is_empty() {
            message["vars"] = Value::Object(variables.step_vars());
        }
        let text = text.unwrap_or_else(|| {
            report.note(&format!("template {id}"), "the export has no content for it: add the text");
            String::new()
        });
        report.add(ImportedDocument::Template(ImportedTemplate {
            id,
            subject,
            text,
            html,
            vars: variables.declarations(),
        }));
        if let Some(own) = flow::topic(action).filter(|own| Some(*own) != self.topic) {
            message["topic"] = json!(own);
        }
        if self.topic.is_some() && flow::topic(action).is_none() {
            let text = "this transactional message is in a marketing journey, where consent and topics can block it: \
                        move it to its own journey";
            report.note(&self.location(), text);
        }
        if has_conditions(&action["filters"]) {
            message["guard"] = self.when(&action["filters"], report);
        }
        if action["on_error"] == "abort" {
            message["on_failed"] = json!("exit");
        }
        Some(message)
    }

    fn call(&self, config: &Value, report: &mut ConversionReport) -> Value {
        let input = |name: &str| &config["inputs"][name]["value"];
        let mut variables = WorkflowVariables::default();
        let mut left = Vec::new();
        let url = variables.hog(input("url").as_str().unwrap_or_default(), |id| format!("{{{id}}}"), &mut left);
        let mut body = Map::new();
        for (name, value) in input("body").as_object().into_iter().flatten() {
            let mut own = WorkflowVariables::default();
            let text = value.as_str().unwrap_or_default();
            let whole = own.hog(text, |_| String::new(), &mut left).is_empty() && own.step_vars().len() == 1;
            let expression = own.step_vars().into_iter().map(|(_, expression)| expression).next();
            body.insert(name.clone(), expression.filter(|_| whole).unwrap_or_else(|| json!({"value": value})));
            if !whole {
                placeholders(value, &mut left);
            }
        }
        if input("headers").as_object().is_some_and(|headers| headers.keys().any(|name| !is_content_type(name))) {
            report.note(&self.location(), "its headers were not converted: add the non-secret ones under `headers`");
        }
        for markup in left {
            report.note(&self.location(), format!("the request uses `{markup}`, which has no equivalent: replace it"));
        }
        report.note(
            &self.location(),
            "add its host to `hosts` of a provider with `type = \"call\"`, and configure any secrets there",
        );
        let method = input("method").as_str().unwrap_or("POST");
        let mut call = json!({"method": method, "url": url, "timeout": "1m"});
        for (field, values) in [("params", variables.step_vars()), ("body", body)] {
            if !values.is_empty() {
                call[field] = Value::Object(values);
            }
        }
        call
    }
}

fn is_content_type(header: &str) -> bool {
    header.eq_ignore_ascii_case("content-type")
}

/// Collects the strings that contain braces, at any depth.
fn placeholders(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::String(text) if text.contains('{') && !found.contains(text) => found.push(text.clone()),
        Value::Array(items) => items.iter().for_each(|item| placeholders(item, found)),
        Value::Object(fields) => fields.values().for_each(|value| placeholders(value, found)),
        _ => (),
    }
}

fn html_to_text(html: &str) -> String {
    nanohtml2text::html2text(html).replace("\r\n", "\n").trim().to_owned()
}

/// Converts a PostHog duration such as `1.5h` to an exact Baton duration.
fn duration(text: &str) -> String {
    let (number, unit) = text.split_at(text.len() - text.chars().next_back().map_or(0, char::len_utf8));
    let unit = match unit {
        "d" => 86_400.0,
        "h" => 3_600.0,
        "m" => 60.0,
        _ => 1.0,
    };
    rule::format_duration(&json!(number.parse::<f64>().unwrap_or_default() * unit))
}
