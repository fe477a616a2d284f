//! The pages that customers see: HTML and CSS, no scripts. Every text that somebody wrote is escaped.

use std::fmt::{self, Display};

use baton_ports::preferences::{Choices, TopicChoice, Wish};

/// The style of all pages. The policy of contents names it by its hash.
pub(super) const STYLE: &str = include_str!("page.css");

/// The field that says what a button asks for.
pub(super) const WISH: &str = "wish";
/// What it says: no more of the link's topic.
pub(super) const THIS: &str = "this";
/// No more of any topic.
pub(super) const ALL: &str = "all";
/// What is ticked.
pub(super) const TICKED: &str = "ticked";
/// The field of a topic that is ticked.
pub(super) const TOPIC: &str = "topic";
/// The field of every topic that was shown: one that was published since has no tick and is not refused.
pub(super) const SHOWN: &str = "shown";

/// A text as HTML shows it, also within an attribute.
struct Escaped<'a>(&'a str);

impl Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for character in self.0.chars() {
            match character {
                '&' => f.write_str("&amp;")?,
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '"' => f.write_str("&quot;")?,
                '\'' => f.write_str("&#39;")?,
                other => write!(f, "{other}")?,
            }
        }
        Ok(())
    }
}

/// What the customer gets. `done` is what they have just asked for.
pub(super) fn preferences(choices: &Choices, done: Option<&Wish>) -> String {
    let Choices { topic, topics, why } = choices;
    let why = why
        .as_ref()
        .map_or_else(String::new, |why| format!("<p>Why you received this message: {}</p>\n", Escaped(why)));
    let name = Escaped(&topic.name);
    let note = match done {
        None => String::new(),
        Some(Wish::OneClick | Wish::Unsubscribe) => format!("You have been unsubscribed from “{name}”."),
        Some(Wish::UnsubscribeFromAll) => "You have been unsubscribed from all of these topics.".to_owned(),
        Some(Wish::Choose(_)) => "Your preferences have been saved.".to_owned(),
    };
    let note = if note.is_empty() { note } else { format!("<p class=\"note\" role=\"status\">{note}</p>\n") };
    let this = if topic.subscribed {
        format!(
            "<form method=\"post\">\n<button class=\"first\" name=\"{WISH}\" value=\"{THIS}\">Unsubscribe from “{name}”</button>\n</form>\n"
        )
    } else if done.is_none() {
        format!("<p>You are not subscribed to “{name}”.</p>\n")
    } else {
        String::new()
    };
    // With one topic, its own button says it all.
    let topics = if topics.len() > 1 || !topic.subscribed { form(topics) } else { String::new() };
    let body = format!(
        "{note}<h1>Your subscriptions</h1>\n{why}{this}{topics}\
         <p class=\"soft\">You will still receive essential messages, such as receipts.</p>"
    );
    page("Your subscriptions", &body)
}

/// All topics, each with a box to tick.
fn form(topics: &[TopicChoice]) -> String {
    if topics.is_empty() {
        return String::new();
    }
    let rows: String = topics.iter().map(row).collect();
    let all = if topics.iter().any(|topic| topic.subscribed) {
        format!("<button name=\"{WISH}\" value=\"{ALL}\">Unsubscribe from all</button>\n")
    } else {
        String::new()
    };
    format!(
        "<form method=\"post\" autocomplete=\"off\">\n<h2 id=\"topics\">Choose by topic</h2>\n<fieldset aria-labelledby=\"topics\">\n{rows}</fieldset>\n\
         <button name=\"{WISH}\" value=\"{TICKED}\">Save preferences</button>\n{all}</form>\n"
    )
}

fn row(topic: &TopicChoice) -> String {
    let TopicChoice { id, name, description, subscribed } = topic;
    let (id, name) = (Escaped(id.as_str()), Escaped(name));
    let ticked = if *subscribed { " checked" } else { "" };
    let description =
        if description.is_empty() { String::new() } else { format!("<small>{}</small>", Escaped(description)) };
    format!(
        "<input type=\"hidden\" name=\"{SHOWN}\" value=\"{id}\">\n\
         <label><input type=\"checkbox\" name=\"{TOPIC}\" value=\"{id}\"{ticked}><span>{name}{description}</span></label>\n"
    )
}

/// For who follows a link that is none.
pub(super) fn broken_link() -> String {
    page(
        "This link does not work",
        "<h1>This link does not work</h1>\n\
         <p>The link may be incomplete or may have been altered. Please open it again from the message, \
         or copy the whole link into your browser.</p>\n\
         <p class=\"soft\">If that does not help, reply to the message and ask to be unsubscribed.</p>",
    )
}

/// For who tries a template.
pub(super) fn of_a_test() -> String {
    page(
        "Link from a test message",
        "<h1>This link is from a test message</h1>\n\
         <p>In a real message, it opens the page where customers manage their subscriptions.</p>",
    )
}

/// For who follows it at a bad time.
pub(super) fn try_again() -> String {
    page(
        "Please try again",
        "<h1>Please try again in a minute</h1>\n\
         <p>This page is temporarily unavailable. It is safe to submit the same choice again.</p>",
    )
}

/// For who sends something that no page here does.
pub(super) fn not_understood() -> String {
    page(
        "We could not process your request",
        "<h1>We could not process your request</h1>\n\
         <p>Please open the link in the message again and make your choice on that page.</p>",
    )
}

pub(super) fn page(title: &str, body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<title>{title}</title>\n<style>{STYLE}</style>\n</head>\n\
         <body>\n<main>\n{body}\n</main>\n</body>\n</html>\n"
    )
}
