//! Parses one line of a scenario into words.

use std::collections::{BTreeMap, BTreeSet};

/// A verb with its arguments.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ScenarioLine {
    /// The line number, from 1.
    pub number: usize,
    /// The line as written.
    pub text: String,
    /// The time in front, if there is one.
    pub time: Option<String>,
    /// What to do.
    pub verb: String,
    /// The arguments without a name, in order.
    pub words: Vec<String>,
    /// The arguments with a name.
    pub named: BTreeMap<String, String>,
    /// The names whose values are in quotes, and therefore strings.
    pub quoted: BTreeSet<String>,
    /// Why the line cannot be read.
    pub error: Option<String>,
}

impl ScenarioLine {
    /// Parses a line, or returns `None` if it is empty. A first word that begins with a digit or `+` is a time.
    pub fn parse(number: usize, text: &str) -> Option<Self> {
        let mut line = Self { number, text: text.trim().to_owned(), ..Self::default() };
        if line.text.is_empty() || line.text.starts_with('#') {
            return None;
        }
        line.error = line.parse_arguments(text.trim()).err();
        let mut words = std::mem::take(&mut line.words).into_iter().peekable();
        line.time = words.next_if(|word| word.starts_with(|c: char| c.is_ascii_digit() || c == '+'));
        if let (Some(date), Some(time)) = (&mut line.time, words.peek().filter(|word| word.contains(':'))) {
            *date = format!("{date}T{time}");
            words.next();
        }
        line.verb = words.next().unwrap_or_default();
        line.words = words.collect();
        Some(line)
    }

    /// Joins the words into one string, such as the name of an event.
    pub fn phrase(&self) -> String {
        self.words.join(" ")
    }

    fn parse_arguments(&mut self, mut rest: &str) -> Result<(), String> {
        while !rest.is_empty() && !rest.starts_with('#') {
            let word = token(&mut rest, |c| c == '=' || c.is_whitespace())?;
            if let Some(value) = rest.strip_prefix('=') {
                rest = value;
                self.quoted.extend(value.starts_with('"').then(|| word.clone()));
                if word.is_empty() {
                    return Err("expected `name=value`, without spaces around `=`".to_owned());
                }
                if self.named.insert(word.clone(), token(&mut rest, char::is_whitespace)?).is_some() {
                    return Err(format!("`{word}` occurs twice: give it only once"));
                }
            } else if self.named.is_empty() {
                self.words.push(word);
            } else {
                return Err(format!("unexpected `{word}`: put a value with spaces in double quotes"));
            }
            rest = rest.trim_start();
        }
        Ok(())
    }
}

/// Takes a word, a quoted string, or the text of a JSON list or object.
fn token(rest: &mut &str, is_end: fn(char) -> bool) -> Result<String, String> {
    let mut string = None;
    let mut end = rest.find(is_end).unwrap_or(rest.len());
    if rest.starts_with(['\'', '“', '„']) {
        return Err("unexpected quotation mark: write a string in straight double quotes".to_owned());
    }
    if rest.starts_with(['"', '[', '{']) {
        let mut json = serde_json::Deserializer::from_str(rest).into_iter::<serde_json::Value>();
        let value = json.next().and_then(Result::ok);
        let value = value.ok_or_else(|| format!("cannot read `{rest}`: expected a JSON string, list or object"))?;
        string = value.as_str().map(str::to_owned);
        end = json.byte_offset();
    }
    let text;
    (text, *rest) = rest.split_at(end);
    Ok(string.unwrap_or_else(|| text.to_owned()))
}
