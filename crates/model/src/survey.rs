//! Survey questions in messages, and the events that record the answers.

use std::ops::RangeInclusive;

use crate::ids::SendId;
use crate::text_id::MessageId;

/// The name of the event that records an answer.
pub const SURVEY_ANSWERED: &str = "Survey Answered";

/// The prefix of an answer event's `message_id`. A second answer is a duplicate, however late it arrives.
pub(crate) const ANSWER_ID_PREFIX: &str = "survey answer to ";

/// A survey question that a message asks. The template gets a link for each answer, and a number at the start of a text
/// reply also counts. The first answer becomes the event `Survey Answered`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Survey")]
pub struct SurveyQuestion {
    /// The name of the question in events, such as `effort`. Its wording belongs in the template.
    pub question: String,
    /// The lowest and the highest answer, such as `[1, 7]`. Both are from 0 to 10.
    pub scale: Vec<u8>,
}

impl SurveyQuestion {
    /// The highest answer of any scale.
    pub const ANSWER_MAX: u8 = 10;

    /// Returns the range of valid answers.
    pub fn answers(&self) -> RangeInclusive<u8> {
        self.scale.first().copied().unwrap_or(1)..=self.scale.last().copied().unwrap_or(0)
    }

    /// Returns the answer that a reply begins with, and the comment after it.
    pub fn parse_answer<'t>(&self, reply: &'t str) -> Option<(u8, &'t str)> {
        let (word, comment) = reply.trim().split_once(char::is_whitespace).unwrap_or((reply.trim(), ""));
        let out_of = format!("/{}", self.answers().end());
        let number = word.trim_end_matches(['.', ',', '!', ':', ';']);
        let answer = number.strip_suffix(&out_of).unwrap_or(number).parse().ok()?;
        self.answers().contains(&answer).then(|| (answer, comment.trim_start_matches([' ', '-', '–']).trim()))
    }
}

/// Returns the `message_id` of the event that answers the question in this message.
pub fn answer_id(send: SendId) -> MessageId {
    format!("{ANSWER_ID_PREFIX}{send}").parse().expect("the prefix and a send id form a valid message id")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_is_an_answer_if_it_begins_with_a_number_of_the_scale() {
        let question = SurveyQuestion { question: "effort".to_owned(), scale: vec![1, 7] };
        let check = |reply, expected| assert_eq!(question.parse_answer(reply), expected, "{reply}");
        check(" 6\n", Some((6, "")));
        check("7/7! Quick and kind", Some((7, "Quick and kind")));
        check("2 - too slow", Some((2, "too slow")));
        for other in ["8", "0", "12", "5pm suits me", "2.50 is too much", "call me at 5", ""] {
            check(other, None);
        }
    }
}
