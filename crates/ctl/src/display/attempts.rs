//! Formats delivery attempts. Provider responses are untrusted, so each is shown as one line without control
//! characters.

use baton_model::printable::one_line;
use baton_wire::pb::v1 as pb;

use super::format_time;

/// The most characters shown of a provider's response. Nodes store no more.
const RESPONSE_CHARS_MAX: usize = 200;

/// Every attempt, oldest first, one line each.
pub fn attempts(message: &pb::Message) -> impl Iterator<Item = String> {
    message.attempts.iter().map(|attempt| {
        let times = if attempt.times > 1 { format!(" ({} times)", attempt.times) } else { String::new() };
        format!("    attempt  {}  {}{times}", format_time(attempt.time), provider_response(attempt, RESPONSE_CHARS_MAX))
    })
}

/// Formats the provider and its response, such as `relay: 550 5.1.1 no such user`.
pub fn provider_response(attempt: &pb::Attempt, chars_max: usize) -> String {
    let pb::Attempt { provider, outcome, answer, .. } = attempt;
    let who = if outcome == "not_asked" { "no provider was called" } else { provider };
    let what = if answer.is_empty() { outcome } else { answer };
    one_line(&if who.is_empty() { what.to_owned() } else { format!("{who}: {what}") }, chars_max)
}

#[cfg(test)]
mod tests {
    use baton_wire::pb::google;

    use super::*;

    #[test]
    fn each_attempt_is_one_line_with_time_provider_and_response() {
        let attempt = |provider: &str, outcome: &str, answer: &str, times| pb::Attempt {
            time: Some(google::Timestamp { seconds: 0, nanos: 0 }),
            provider: provider.to_owned(),
            outcome: outcome.to_owned(),
            answer: answer.to_owned(),
            times,
        };
        for (attempt, line) in [
            (attempt("relay", "failed", "550 5.1.1 no such user", 1), "relay: 550 5.1.1 no such user"),
            (attempt("relay", "retry", "451 \u{1b}[31mlater\r\n", 1), "relay: 451 [31mlater"),
            (attempt("file", "accepted", "", 1), "file: accepted"),
            (attempt("", "accepted", "", 1), "accepted"),
            (attempt("", "not_asked", "rests: relay", 7), "no provider was called: rests: relay (7 times)"),
        ] {
            let message = pb::Message { attempts: vec![attempt], ..pb::Message::default() };
            let lines: Vec<String> = attempts(&message).collect();
            assert_eq!(lines, [format!("    attempt  1970-01-01T00:00:00Z  {line}")]);
        }
    }
}
