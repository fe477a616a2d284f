//! Parses the URL-encoded and multipart forms that browsers and email providers submit.

use std::collections::BTreeMap;

use baton_model::text_id::TopicId;
use baton_ports::preferences::PreferenceChange;

/// The field that names the action of the pressed button.
pub(super) const ACTION: &str = "wish";
/// The action that unsubscribes from the link's topic.
pub(super) const THIS: &str = "this";
/// The action that unsubscribes from all topics.
pub(super) const ALL: &str = "all";
/// The action that saves the checkboxes.
pub(super) const TICKED: &str = "ticked";
/// The field of a topic that is ticked.
pub(super) const TOPIC: &str = "topic";
/// The field of every topic that was shown without a tick. A topic that was published since is not among them, so its
/// missing tick is not an opt-out.
pub(super) const SHOWN: &str = "shown";
/// The field of every topic that was shown with a tick. Leaving the tick changes nothing, so an old tab cannot undo a
/// later opt-out.
pub(super) const SHOWN_TICKED: &str = "shown_ticked";

/// The field and value of a one-click unsubscribe by an email provider (RFC 8058).
const ONE_CLICK: (&str, &str) = ("List-Unsubscribe", "One-Click");

/// The names and values of a form.
type FormFields = Vec<(String, String)>;

/// Parses the requested change of preferences. Returns `None` for a form that neither the page nor an email provider
/// would send.
pub(super) fn parse_change(content_type: &str, body: &[u8]) -> Option<PreferenceChange> {
    let fields = fields(content_type, body);
    let values = |name: &str| -> Vec<&str> {
        fields.iter().filter(|(known, _)| known == name).map(|(_, value)| value.as_str()).collect()
    };
    if values(ONE_CLICK.0).contains(&ONE_CLICK.1) {
        return Some(PreferenceChange::OneClick);
    }
    match values(ACTION)[..] {
        [THIS] => Some(PreferenceChange::Unsubscribe),
        [ALL] => Some(PreferenceChange::UnsubscribeFromAll),
        [TICKED] => {
            let ticked = values(TOPIC);
            let choice = |topic: &&str| Some((TopicId::new(topic).ok()?, ticked.contains(topic)));
            let mut unticked = values(SHOWN_TICKED);
            unticked.retain(|topic| !ticked.contains(topic));
            Some(PreferenceChange::Choose(
                values(SHOWN).iter().chain(&unticked).filter_map(choice).collect::<BTreeMap<_, _>>(),
            ))
        }
        _ => None,
    }
}

pub(super) fn fields(content_type: &str, body: &[u8]) -> FormFields {
    let (kind, parameters) = content_type.split_once(';').unwrap_or((content_type, ""));
    if !kind.trim().eq_ignore_ascii_case("multipart/form-data") {
        let pairs = form_urlencoded::parse(body);
        return pairs.map(|(name, value)| (name.into_owned(), value.into_owned())).collect();
    }
    parameter(parameters, "boundary").map_or_else(Vec::new, |boundary| parts(boundary, &String::from_utf8_lossy(body)))
}

/// Parses a `multipart/form-data` body (RFC 7578). Text before the first boundary and after the last is ignored.
fn parts(boundary: &str, body: &str) -> FormFields {
    let body = body.replace("\r\n", "\n");
    let boundary = format!("--{boundary}");
    let parts = body.split(&boundary).skip(1);
    let field = |part: &str| {
        let (head, value) = part.strip_prefix('\n')?.split_once("\n\n")?;
        let disposition = head.lines().find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.trim().eq_ignore_ascii_case("content-disposition").then_some(value)
        })?;
        let name = parameter(disposition, "name")?;
        Some((name.to_owned(), value.strip_suffix('\n').unwrap_or(value).to_owned()))
    };
    parts.filter_map(field).collect()
}

/// The value of a parameter such as `; name="x"`.
fn parameter<'a>(header: &'a str, name: &str) -> Option<&'a str> {
    header.split(';').find_map(|parameter| {
        let (known, value) = parameter.split_once('=')?;
        let value = value.trim();
        let value = value.strip_prefix('"').and_then(|value| value.strip_suffix('"')).unwrap_or(value);
        known.trim().eq_ignore_ascii_case(name).then_some(value)
    })
}

#[cfg(test)]
mod tests {
    //! Tests the parsing of form bodies.

    use super::*;

    #[test]
    fn only_one_click_requests_and_page_forms_are_accepted() {
        let urlencoded = "application/x-www-form-urlencoded";
        let part = |name: &str, value: &str| {
            format!("--b\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n--b--\r\n")
        };
        let chosen = [("a & b", true), ("news", false)].map(|(topic, on)| (TopicId::new(topic).unwrap(), on));
        let table = [
            (urlencoded, "List-Unsubscribe=One-Click".to_owned(), Some(PreferenceChange::OneClick)),
            (
                "application/x-www-form-urlencoded; charset=UTF-8",
                "List-Unsubscribe=One-Click".to_owned(),
                Some(PreferenceChange::OneClick),
            ),
            ("", "List-Unsubscribe=One-Click".to_owned(), Some(PreferenceChange::OneClick)),
            (
                "multipart/form-data; boundary=b",
                part("\"List-Unsubscribe\"", "One-Click"),
                Some(PreferenceChange::OneClick),
            ),
            (
                "Multipart/Form-Data; Boundary=\"b\"",
                part("List-Unsubscribe", "One-Click"),
                Some(PreferenceChange::OneClick),
            ),
            ("multipart/form-data", part("\"List-Unsubscribe\"", "One-Click"), None),
            ("multipart/form-data; boundary=c", part("\"List-Unsubscribe\"", "One-Click"), None),
            (urlencoded, "List-Unsubscribe=Two-Clicks".to_owned(), None),
            (urlencoded, "wish=this".to_owned(), Some(PreferenceChange::Unsubscribe)),
            (urlencoded, "wish=all&topic=news".to_owned(), Some(PreferenceChange::UnsubscribeFromAll)),
            (
                urlencoded,
                "shown=news&shown=a+%26+b&topic=a+%26+b&topic=unseen&wish=ticked".to_owned(),
                Some(PreferenceChange::Choose(chosen.into())),
            ),
            (
                urlencoded,
                "shown_ticked=news&topic=news&wish=ticked".to_owned(),
                Some(PreferenceChange::Choose([].into())),
            ),
            (urlencoded, "wish=this&wish=all".to_owned(), None),
            (urlencoded, String::new(), None),
        ];
        for (content_type, body, expected) in table {
            assert_eq!(parse_change(content_type, body.as_bytes()), expected, "{content_type}: {body}");
        }
    }
}
