//! Open and click tracking for emails: its settings, the detection of machines, and the names of links in statistics.

use jiff::SignedDuration;

use crate::identity::VISITOR_PREFIX;
use crate::send::MessageStatus;
use crate::suppression::{BY_CHANNEL_CHOICE, BY_LINK, BY_PAGE};
use crate::text_id::{CustomerId, PurposeId};

/// Open and click tracking for an email. A template must enable at least one of `opens` and `clicks`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tracking {
    /// If `true`, opens are tracked with a one-pixel image.
    #[serde(default)]
    pub opens: bool,
    /// If `true`, clicks are tracked by redirecting links through Baton.
    #[serde(default)]
    pub clicks: bool,
    /// The purpose that the customer must have consented to, both when the email is sent and when it is read.
    pub consent: PurposeId,
}

/// Who has opened a message. A click counts as an open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OpenedBy {
    /// A person has, whether or not a machine has too.
    Person,
    /// Only scanners and privacy proxies have.
    Machine,
}

/// Who caused a delivery report, as far as its sender knows.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ReportOrigin {
    /// The addresses that the report concerns.
    pub recipients: Vec<String>,
    /// The `User-Agent` of the request that opened or clicked.
    pub user_agent: Option<String>,
    /// The provider attributes the open or click to a machine.
    pub is_machine: bool,
    /// Only the wording of the bounce suggests that the address does not exist.
    pub is_suspected: bool,
    /// What the recipient has chosen, if they have unsubscribed on one of Baton's own pages.
    pub stored_choice: Option<StoredChoice>,
}

/// A choice that an unsubscribe or preference page has stored before it reports the unsubscribe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredChoice {
    /// The recipient has left the topic, or all topics.
    Topic,
    /// The recipient has left the topic only on the message's type of channel.
    Channel,
}

impl StoredChoice {
    /// Returns the choice of a report from before data format 11, which only its detail names.
    pub fn before_format_11(detail: &str) -> Option<Self> {
        match detail {
            BY_LINK | BY_PAGE => Some(Self::Topic),
            BY_CHANNEL_CHOICE => Some(Self::Channel),
            _ => None,
        }
    }
}

/// A person cannot open an email or click its link sooner than this after the provider accepted it.
const HUMAN_DELAY_MIN: SignedDuration = SignedDuration::from_secs(2);

/// Parts of the user agents of scanners, crawlers, HTTP libraries and Gmail's prefetcher, in lower case.
#[rustfmt::skip]
const MACHINE_AGENTS: [&str; 16] = [
    "bot/", "bot-", "crawler", "spider", "scanner", "preview", "headless", "barracuda", "mimecast", "proofpoint",
    "curl/", "wget/", "python", "go-http-client", "java/", "edge/12.246 mozilla/5.0",
];

impl ReportOrigin {
    /// Returns whether a scanner or a privacy proxy caused an open or click, `delay` after the message was accepted.
    pub fn looks_automatic(&self, delay: SignedDuration) -> bool {
        let is_automatic = |agent: &String| {
            let agent = agent.trim().to_ascii_lowercase();
            // Apple's Mail Privacy Protection sends only the first word of a browser's name.
            delay < HUMAN_DELAY_MIN
                || matches!(agent.as_str(), "" | "mozilla/5.0")
                || MACHINE_AGENTS.iter().any(|part| agent.contains(part))
        };
        self.is_machine || self.user_agent.as_ref().is_some_and(is_automatic)
    }
}

impl std::fmt::Debug for ReportOrigin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReportOrigin").field("is_machine", &self.is_machine).finish_non_exhaustive()
    }
}

/// Returns the words that mark an open or a click as a machine's. Before data format 11, they end the report's stored
/// detail, and nothing else records that.
pub fn machine_mark(caused: MessageStatus) -> &'static str {
    if caused == MessageStatus::Opened { " (machine open)" } else { " (machine click)" }
}

/// Splits the detail of a report from before data format 11 into its text and the status that a machine has caused.
pub fn split_machine_mark(detail: &str) -> (&str, Option<MessageStatus>) {
    let split = |caused| Some((detail.strip_suffix(machine_mark(caused))?, Some(caused)));
    split(MessageStatus::Opened).or_else(|| split(MessageStatus::Clicked)).unwrap_or((detail, None))
}

/// The most characters of a link in the statistics.
const LINK_CHARS_MAX: usize = 200;

/// A path segment with at least this many digits is treated as an order number, an account number or a token.
const IDENTIFYING_DIGITS_MIN: usize = 6;

/// A path segment of at least this length that contains a capital letter is treated as a token.
const TOKEN_BYTES_MIN: usize = 24;

/// Returns the name under which clicks on `url` are counted, or `None` if it is not an HTTP(S) URL. Statistics outlive
/// an erasure, so the name omits the query, and has `*` for each path segment that may identify the customer with these
/// `ids`.
pub fn link_name(url: &str, ids: &[&CustomerId]) -> Option<String> {
    let (scheme, rest) = url.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
    let identifies = |part: &str| {
        let digits = part.bytes().filter(u8::is_ascii_digit).count();
        let is_token = part.len() >= TOKEN_BYTES_MIN && part.contains(char::is_uppercase);
        is_token
            || ids.iter().any(|id| has_word(part, id.as_str().trim_start_matches(VISITOR_PREFIX)))
            || part.contains('@')
            || part.contains("%40")
            || digits >= IDENTIFYING_DIGITS_MIN
    };
    let mut parts = rest.split(['?', '#', ' ']).next()?.split('/');
    let host = parts.next()?.rsplit('@').next()?;
    let path = parts.flat_map(|part| ["/", if identifies(part) { "*" } else { part }]);
    Some([scheme, "://", host].into_iter().chain(path).flat_map(str::chars).take(LINK_CHARS_MAX).collect())
}

/// Returns whether `text` has `word` without a letter or digit beside it.
fn has_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(char::is_alphanumeric) && !text[at + word.len()..].starts_with(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machines_are_recognised_by_their_user_agent_or_their_speed() {
        let browser = "Mozilla/5.0 (Linux; Android 12; CUBOT P60) Chrome/120.0 Mobile Safari/537.36";
        for (agent, seconds, expected) in [
            (Some(browser), 60, false),
            (Some(browser), 1, true),
            (
                Some("Mozilla/5.0 (Windows NT 5.1; rv:11.0) Gecko Firefox/11.0 (via ggpht.com GoogleImageProxy)"),
                60,
                false,
            ),
            (Some("Mozilla/5.0"), 60, true),
            (Some("Slackbot-LinkExpanding 1.0"), 60, true),
            (Some(""), 60, true),
            (None, 0, false),
        ] {
            let origin = ReportOrigin { user_agent: agent.map(str::to_owned), ..ReportOrigin::default() };
            assert_eq!(origin.looks_automatic(SignedDuration::from_secs(seconds)), expected, "{agent:?}");
        }
    }

    #[test]
    fn the_name_of_a_link_does_not_identify_its_recipient() {
        let ids: [CustomerId; 2] = ["ada", "anonymous:v7"].map(|id| id.parse().unwrap());
        let check = |url, name| assert_eq!(link_name(url, &ids.each_ref()).as_deref(), name, "{url}");
        check("https://shop.example/sale/2026?to=ada@example.org#top", Some("https://shop.example/sale/2026"));
        check("https://shop.example/users/ada/orders/1234567/", Some("https://shop.example/users/*/orders/*/"));
        check("http://ada:secret@shop.example/u/ada%40example.org", Some("http://shop.example/u/*"));
        check("https://shop.example/in/X5U3Uv9VwENEJeTInHDejBtsv", Some("https://shop.example/in/*"));
        check("https://shop.example/canada/v7/ada.pdf", Some("https://shop.example/canada/*/*"));
        check("clicked on a phone", None);
    }
}
