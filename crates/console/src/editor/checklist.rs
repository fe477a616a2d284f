//! The checklist before a broadcast is sent. Each row has the findings about its subject, or else says what was chosen.

use baton_model::span::CalendarSpan;
use baton_ports::public_paths::UNSUBSCRIBE;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::Value;

use super::codec::{EVERYONE, FieldCodec};
use super::findings::DraftFinding;
use super::message_previews::DraftPreviews;
use super::recipients::AudienceWarnings;
use super::{Editor, broadcast, split_name};
use crate::components::text::{count_with_noun, prose};
use crate::page_url::PageUrl;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CheckSubject {
    Audience,
    Sender,
    Content,
    Languages,
    Footer,
    Results,
    Timing,
}

struct ChecklistRow<'e> {
    subject: CheckSubject,
    findings: Vec<&'e DraftFinding>,
    /// What was chosen. An error is a warning that only the whole broadcast reveals.
    summary: Result<String, String>,
    link: String,
}

/// What the rows are derived from.
struct Broadcast<'e> {
    editor: &'e Editor,
    journey: Value,
    templates: Vec<Value>,
    emails: Vec<&'e pb::TemplatePreview>,
}

/// `timing` says when the broadcast goes out.
pub(super) fn render(editor: &Editor, previews: &DraftPreviews, warnings: AudienceWarnings, timing: &str) -> Html {
    let draft = &editor.draft;
    let journey = draft.tree(&draft.main).unwrap_or_default();
    let names: Vec<_> = broadcast::messages(&journey).map(|index| broadcast::template(&journey, index)).collect();
    let rendered = previews.messages.iter().filter_map(|message| message.rendered.as_ref().ok());
    let broadcast = Broadcast {
        editor,
        templates: names.iter().filter_map(|name| draft.tree(name)).collect(),
        emails: rendered.filter(|preview| preview.is_mail).collect(),
        journey,
    };
    let setup = editor.address(&draft.main, "");
    let content = names.first().map_or(setup.clone(), |name| editor.address(name, "")).to_string();
    let languages: Vec<_> = previews.languages.iter().map(String::as_str).collect();
    let translated = (!languages.is_empty()).then(|| Ok(format!("Also translated into {}", languages.join(", "))));
    let audience = broadcast.audience();
    let audience = warnings.audience.map_or(Ok(audience.clone()), |warning| Err(format!("{warning} {audience}")));
    let complete = "No starter text, and nothing unfinished".to_owned();
    let mut rows = Vec::new();
    for (subject, summary, link) in [
        (CheckSubject::Audience, Some(audience), setup.to_string()),
        (CheckSubject::Sender, broadcast.sender().map(Ok), content.clone()),
        (CheckSubject::Content, Some(warnings.content.map_or(Ok(complete), Err)), content.clone()),
        (CheckSubject::Languages, translated, content),
        (CheckSubject::Footer, broadcast.footer(), PageUrl::editor("Brand", "default").to_string()),
        (CheckSubject::Results, Some(broadcast.results()), format!("{setup}#goal")),
        (CheckSubject::Timing, Some(Ok(timing.to_owned())), format!("{setup}#schedule")),
    ] {
        let findings: Vec<_> = editor.check.findings.iter().filter(|it| subject_of(it) == subject).collect();
        if summary.is_some() || !findings.is_empty() {
            rows.push(ChecklistRow { subject, findings, summary: summary.unwrap_or(Ok(String::new())), link });
        }
    }
    rows.sort_by_key(|row| ["bad", "wait", "good"].iter().position(|tone| *tone == row.tone()));
    let warnings: usize = rows.iter().map(|row| row.findings.len() + usize::from(row.summary.is_err())).sum();
    html! { section.sheet {
        div.apart {
            h2 {
                @if editor.check.has_problems() { "Fix these problems before you send" }
                @else if editor.check.changes.is_empty() { "Nothing has changed" }
                @else if warnings == 0 { "Ready to send" }
                @else { "Ready to send, with " (count_with_noun(warnings as u64, "warning")) }
            }
            span.hint { (rows.iter().filter(|row| row.tone() == "good").count()) " of " (rows.len()) " checks passed" }
        }
        ul.checklist { @for row in &rows { (row.render(editor)) } }
    } }
}

impl ChecklistRow<'_> {
    fn tone(&self) -> &'static str {
        self.findings.first().map_or(if self.summary.is_ok() { "good" } else { "wait" }, |worst| worst.tone())
    }

    /// Whether the findings make the summary untrue.
    fn is_contradicted(&self) -> bool {
        self.tone() == "bad" || self.subject == CheckSubject::Content && !self.findings.is_empty()
    }

    fn render(&self, editor: &Editor) -> Html {
        let (sign, state) = match self.tone() {
            "good" => ("✓", "ready"),
            "wait" => ("!", "warning"),
            _ => ("×", "problem"),
        };
        let label = format!("{:?}", self.subject);
        let link = self.findings.first().filter(|finding| editor.draft.text(&finding.file).is_some());
        html! { li class=(self.tone()) {
            span.sign role="img" aria-label=(state) { (sign) }
            b { (label) }
            div {
                @for finding in &self.findings { p {
                    (prose(&finding.message))
                    span.hint { bdi { (editor.location(finding)) } }
                } }
                @match &self.summary {
                    Err(warning) => p { bdi { (warning) } },
                    Ok(summary) if summary.is_empty() || self.is_contradicted() => {},
                    Ok(summary) => p { bdi { (summary) } },
                }
            }
            a href=(link.map_or(self.link.clone(), |finding| editor.field_url(finding))) {
                (if self.findings.is_empty() { "Edit" } else { "Fix" }) span.unseen { " " (label.to_lowercase()) }
            }
        } }
    }
}

impl Broadcast<'_> {
    fn audience(&self) -> String {
        let draft = &self.editor.draft;
        let audience = self.journey["entry"]["schedule"].get("audience");
        let who = match FieldCodec::Audience.to_inputs(audience).as_deref() {
            None => "Customers who match its conditions".to_owned(),
            Some(chosen) => {
                let [to, without] = [0, 1].map(|index| draft.display_name("Segment", &chosen[index]));
                let to = if to == EVERYONE { "All customers".to_owned() } else { to };
                if without.is_empty() { to } else { format!("{to}, except {without}") }
            }
        };
        match self.journey["topic"].as_str() {
            Some(topic) => format!("{who}, if they have agreed to {}", draft.display_name("Topic", topic)),
            None => who,
        }
    }

    fn sender(&self) -> Option<String> {
        let pb::TemplatePreview { from, reply_to, .. } = self.emails.first()?;
        let from = if from.is_empty() { "The address that is configured for your provider" } else { from };
        let replies =
            if reply_to.is_empty() { "which also gets the replies" } else { &format!("with replies to {reply_to}") };
        Some(format!("{}, {replies}", from.replace('"', "")))
    }

    /// `None` unless it sends marketing email.
    fn footer(&self) -> Option<Result<String, String>> {
        if self.emails.is_empty() || self.journey["category"] != "marketing" {
            return None;
        }
        let address = self.editor.draft.defaults.brand["address"].as_str().and_then(|address| address.lines().next());
        let all_have =
            |words: &str| self.emails.iter().all(|email| email.text.contains(words) || email.html.contains(words));
        Some(match address {
            _ if !all_have(UNSUBSCRIBE) => {
                Err("It has no unsubscribe link. Baton adds one once your operator has set a public URL.".to_owned())
            }
            None => {
                Err("Your brand has no postal address, which many countries require in marketing email.".to_owned())
            }
            Some(address) if !all_have(address) => {
                Err("It lacks your postal address. The footer of a design has it.".to_owned())
            }
            Some(address) => Ok(format!("Has the unsubscribe link and your postal address, {address}")),
        })
    }

    fn results(&self) -> Result<String, String> {
        let goal = &self.journey["goal"];
        let tracks =
            |what: &str| !self.templates.is_empty() && self.templates.iter().all(|it| it["track"][what] == true);
        for (status, what) in [("opened", "opens"), ("clicked", "clicks")] {
            if goal["status"] == status && !tracks(what) {
                return Err(format!("The goal counts {what}, but the message does not track them."));
            }
        }
        let has_revenue = self.editor.draft.defaults.revenue.is_object() && self.journey["category"] == "marketing";
        if has_revenue && goal["revenue"] != true {
            return Err("Its goal is not revenue, so orders will not be credited to it.".to_owned());
        }
        let within = goal["within"].as_str().and_then(|span| span.parse::<CalendarSpan>().ok());
        let within = within.map_or_default(|span| format!(" within {}", span.in_words()));
        let conversions = goal["event"].as_str().or((goal["revenue"] == true).then_some("orders"));
        let mut counted: Vec<_> =
            ["opens", "clicks"].into_iter().filter(|what| tracks(what)).map(str::to_owned).collect();
        counted.extend(conversions.map(|what| format!("{what}{within}")));
        Ok(match counted.split_last() {
            None => "Counts no opens, clicks or orders".to_owned(),
            Some((only, [])) => format!("Counts only {only}"),
            Some((last, others)) => format!("Counts {} and {last}", others.join(", ")),
        })
    }
}

fn subject_of(DraftFinding { file, path, .. }: &DraftFinding) -> CheckSubject {
    let is_below = |fields: &[&str]| fields.iter().any(|field| path.starts_with(field));
    match split_name(file).0 {
        "Template" if path.contains("languages.") => CheckSubject::Languages,
        "Template" if is_below(&["from", "reply_to"]) => CheckSubject::Sender,
        "Template" if is_below(&["track"]) => CheckSubject::Results,
        "Journey" if is_below(&["entry.schedule.audience", "audience", "topic", "purpose"]) => CheckSubject::Audience,
        "Journey" if is_below(&["goal", "holdout"]) => CheckSubject::Results,
        "Journey" if path.is_empty() || is_below(&["entry"]) => CheckSubject::Timing,
        "Segment" | "Topic" | "Purpose" => CheckSubject::Audience,
        "Channel" | "Brand" => CheckSubject::Sender,
        "Revenue" => CheckSubject::Results,
        _ => CheckSubject::Content,
    }
}
