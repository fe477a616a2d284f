//! Every command reads text in the same encodings, from a file and from standard input.

use std::fs::{self, File};
use std::process::{Command, Output};

use crate::harness::baton;

const TOPIC: &str = "kind: Topic\nid: news\ndefault: subscribed\nname: Neuigkeiten für Sie\n";
const JOURNEY: &str = include_str!("../../crates/importer/src/tests/dittofeed-journey.json");

/// Commands that need no node, each with a valid text. `input` is the file that has it.
const COMMANDS: [(&str, &str); 7] = [
    ("validate --offline -f input", TOPIC),
    ("validate --offline -f -", TOPIC),
    ("journey import input", JOURNEY),
    ("journey import -", JOURNEY),
    ("config check --config input", "[node]\nzone = 'eu' # Zürich\n"),
    ("event import input --preview", "{\"userId\": \"zoë\", \"event\": \"Seen\"}\n"),
    ("event import - --preview", "{\"userId\": \"zoë\", \"event\": \"Seen\"}\n"),
];

#[test]
fn text_with_a_byte_order_mark_means_the_same_as_utf8() {
    for (command, text) in COMMANDS {
        let plain = run(command, text.as_bytes());
        assert!(plain.status.success(), "{command}: {plain:?}");
        let marked = format!("\u{feff}{text}");
        for bytes in [utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes), marked.into_bytes()] {
            let output = run(command, &bytes);
            assert_eq!((output.status, &output.stdout), (plain.status, &plain.stdout), "{command}: {output:?}");
        }
    }
}

#[test]
fn utf16_without_a_byte_order_mark_is_refused_with_advice() {
    for (command, text) in COMMANDS {
        let output = run(command, &utf16(text, u16::to_le_bytes));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("byte order mark"), "{command}: {error}");
    }
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

/// Runs a command that has the bytes both in the file `input` and on its standard input.
fn run(command: &str, bytes: &[u8]) -> Output {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("input");
    fs::write(&path, bytes).unwrap();
    let input = File::open(&path).unwrap();
    Command::new(baton()).args(command.split(' ')).current_dir(&directory).stdin(input).output().unwrap()
}
