//! Formats strings and values. User-supplied text is isolated, so that a right-to-left name does not reorder the line
//! around it.

use baton_model::number::group_thousands;
use baton_wire::json::from_value;
use baton_wire::pb::google;
use maud::{Html, html};
use serde_json::{Map, Value};

/// Renders a message from the API, showing names in backticks as code.
pub(crate) fn prose(text: &str) -> Html {
    if text.matches('`').count() % 2 == 1 {
        return html! { bdi { (text) } };
    }
    html! { @for (index, piece) in text.split('`').enumerate() { @if index % 2 == 1 { code { bdi { (piece) } } } @else { (piece) } } }
}

/// Removes bidirectional control characters from the text of a page. `<bdi>` is not enough, because a name can end its
/// own isolation. An override is replaced visibly. The values of inputs stay as they are, because they are submitted
/// again.
pub(crate) fn without_direction_controls(page: String) -> String {
    let is_control = |sign| matches!(sign, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if !page.contains(is_control) {
        return page;
    }
    // `maud` escapes angle brackets in both text and attributes.
    let element = |element: &str| match element.split_once('>') {
        Some((tag, text)) if !tag.starts_with("textarea") => {
            format!("{tag}>{}", text.replace(['\u{202d}', '\u{202e}'], "\u{fffd}").replace(is_control, ""))
        }
        _ => element.to_owned(),
    };
    page.split_inclusive('<').map(element).collect()
}

/// Turns a code such as `quiet_hours` into `quiet hours`.
pub(crate) fn spaced(word: &str) -> String {
    word.replace('_', " ")
}

/// Names a branch of a journey as the editor does. The API calls them `case 1` and `else`.
pub(crate) fn branch_label(way: &str) -> String {
    match way.strip_prefix("case ") {
        Some(number) if number.parse::<usize>().is_ok() => format!("condition {number}"),
        _ if way == "else" => "otherwise".to_owned(),
        _ => way.to_owned(),
    }
}

/// `12,345`
pub(crate) fn number(count: u64) -> String {
    group_thousands(count)
}

/// `1 shard`, `12 shards`
pub(crate) fn count_with_noun(count: u64, noun: &str) -> String {
    baton_model::plural::counted(number(count), noun)
}

/// Formats a share as `13.1 %`, or as a dash if `whole` is 0.
pub(crate) fn percent(part: u64, whole: u64) -> String {
    if whole == 0 { "–".to_owned() } else { format!("{:.1}\u{a0}%", to_f64(part) / to_f64(whole) * 100.0) }
}

/// Formats a number as `1,234.50`, with `digits` decimal places.
pub(crate) fn decimal(value: f64, digits: usize) -> String {
    let text = format!("{:.digits$}", value.abs());
    let (whole, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    let whole = group_thousands(whole);
    format!("{}{whole}{fraction}", if value < 0.0 { "−" } else { "" })
}

/// `340 MiB`
pub(crate) fn bytes(bytes: u64) -> String {
    let (unit, size) =
        [("GiB", 1 << 30), ("MiB", 1 << 20)].into_iter().find(|(_, size)| bytes >= *size).unwrap_or(("KiB", 1 << 10));
    format!("{} {unit}", decimal(to_f64(bytes) / to_f64(size), usize::from(bytes < 10 * size)))
}

#[expect(clippy::cast_precision_loss, reason = "it is shown with a few digits")]
pub(crate) fn to_f64(count: u64) -> f64 {
    count as f64
}

/// Converts an API object to JSON. Prefers the JSON string `exact`, which keeps all digits of large numbers.
pub(crate) fn object(fields: Option<&google::Struct>, exact: &str) -> Map<String, Value> {
    let all = fields.into_iter().flat_map(|object| &object.fields);
    serde_json::from_str(exact).unwrap_or_else(|_| all.map(|(name, value)| (name.clone(), from_value(value))).collect())
}

/// Renders names and values. Strings appear without quotes.
pub(crate) fn fields(fields: &Map<String, Value>) -> Html {
    html! {
        @if !fields.is_empty() {
            dl { @for (name, value) in fields {
                dt { bdi { (name) } }
                dd { @if let Value::String(text) = value { bdi.typed { (text) } } @else { code { (value.to_string()) } } }
            } }
        }
    }
}

/// Whether nothing was rendered.
pub(crate) fn is_blank(html: &Html) -> bool {
    html.clone().into_string().is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_marks_names_as_code_and_escapes_html() {
        assert_eq!(prose("no `<b>` & such").into_string(), "no <code><bdi>&lt;b&gt;</bdi></code> &amp; such");
        assert_eq!(prose("it`s <b>").into_string(), "<bdi>it`s &lt;b&gt;</bdi>");
    }

    #[test]
    fn only_inputs_keep_direction_overrides() {
        let name = "a\u{2069}\u{202e}b";
        let page = |text| html! { p { (text) } input value=(name); textarea { (name) } }.into_string();
        assert_eq!(without_direction_controls(page(name)), page("a\u{fffd}b"));
    }

    #[test]
    fn decimals_are_rounded_and_grouped() {
        assert_eq!([decimal(-1_234.5, 2), decimal(999.96, 1), decimal(12.0, 0)], ["−1,234.50", "1,000.0", "12"]);
    }
}
