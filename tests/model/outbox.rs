//! The messages that nodes have delivered to their file, which outlasts a restore.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use serde_json::Value;

#[derive(Debug, Clone)]
pub(crate) struct Message {
    pub id: String,
    pub customer: String,
    /// In lower case.
    pub to: String,
    /// The first word of its text.
    pub label: String,
    /// The link in its text, or else its label.
    pub link: String,
}

pub(crate) struct Outbox {
    file: File,
    /// The beginning of a line that is being written.
    unfinished: String,
    /// By their ids, because a crash can repeat a delivery.
    messages: BTreeMap<String, Message>,
}

impl Outbox {
    pub fn create(path: &Path) -> Self {
        File::create(path).unwrap();
        Self { file: File::open(path).unwrap(), unfinished: String::new(), messages: BTreeMap::new() }
    }

    /// The messages since the last [`Self::take`].
    pub fn messages(&mut self) -> impl Iterator<Item = &Message> {
        self.file.read_to_string(&mut self.unfinished).unwrap();
        let end = self.unfinished.rfind('\n').map_or(0, |index| index + 1);
        // A crash can tear a line, whose message is then delivered again.
        for line in self.unfinished[..end].lines().filter_map(|line| line.parse::<Value>().ok()) {
            let message = Message::from_line(&line);
            self.messages.insert(message.id.clone(), message);
        }
        self.unfinished.drain(..end);
        self.messages.values()
    }

    pub fn take(&mut self) -> Vec<Message> {
        let messages = self.messages().cloned().collect();
        self.messages.clear();
        messages
    }
}

impl Message {
    fn from_line(line: &Value) -> Self {
        let field = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let text = field(&line["message"]["text"]) + &field(&line["message"]["body"]);
        Self {
            id: field(&line["send_id"]),
            customer: field(&line["customer_id"]),
            to: field(&line["message"]["to"]).to_lowercase(),
            label: text.split_whitespace().take(1).collect(),
            link: text.split_whitespace().rev().take(1).collect(),
        }
    }
}
