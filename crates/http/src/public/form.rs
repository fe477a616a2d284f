//! What a form sends: names and their values, in the two ways in which browsers and mail providers write them.

use std::collections::BTreeMap;

use baton_model::text_id::TopicId;
use baton_ports::preferences::PreferenceChange;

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
/// The field of every topic that was shown without a tick: one that was published since has no tick and is not refused.
pub(super) const SHOWN: &str = "shown";
/// The field of every topic that was shown with a tick. Leaving the tick says nothing, so an old tab cannot undo a later opt-out.
pub(super) const SHOWN_TICKED: &str = "shown_ticked";

/// The name and the value with which a mail provider unsubscribes (RFC 8058).
const ONE_CLICK: (&str, &str) = ("List-Unsubscribe", "One-Click");

/// The names and values of a form.
type Fields = Vec<(String, String)>;

/// What a customer wants, who sent this; `None` if no page and no mail provider sends it.
pub(super) fn wish(content_type: &str, body: &[u8]) -> Option<PreferenceChange> {
    let fields = fields(content_type, body);
    let values = |name: &str| -> Vec<&str> {
        fields.iter().filter(|(known, _)| known == name).map(|(_, value)| value.as_str()).collect()
    };
    if values(ONE_CLICK.0).contains(&ONE_CLICK.1) {
        return Some(PreferenceChange::OneClick);
    }
    match values(WISH)[..] {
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

pub(super) fn fields(content_type: &str, body: &[u8]) -> Fields {
    let (kind, parameters) = content_type.split_once(';').unwrap_or((content_type, ""));
    if !kind.trim().eq_ignore_ascii_case("multipart/form-data") {
        let pairs = form_urlencoded::parse(body);
        return pairs.map(|(name, value)| (name.into_owned(), value.into_owned())).collect();
    }
    parameter(parameters, "boundary").map_or_else(Vec::new, |boundary| parts(boundary, &String::from_utf8_lossy(body)))
}

/// The parts of a body of type `multipart/form-data` (RFC 7578). What comes before the first boundary is no part, and neither is what
/// comes behind the last.
fn parts(boundary: &str, body: &str) -> Fields {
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
    //! Bodies as they come.

    use super::*;

    #[test]
    fn mail_providers_and_pages_are_understood_and_nothing_else() {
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
            assert_eq!(wish(content_type, body.as_bytes()), expected, "{content_type}: {body}");
        }
    }
}
