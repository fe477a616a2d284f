//! Runs the commands of the pages on events as they are written, and compares their output with the pages. The external
//! tests run the programs.

use tests::page;

use super::Terminal;

/// The page whose commands create API keys, which needs the node's socket.
const LIBRARIES: &str = "guides/analytics-libraries";

/// The sections with commands for a running node.
const SECTIONS: [(&str, &str); 12] = [
    ("guides/send-events", "Command line"),
    ("guides/import-events", "Import a JSON file"),
    ("guides/import-events", "Import a CSV file or a spreadsheet"),
    ("guides/import-events", "Preview an import"),
    ("reference/events", "Special events"),
    ("reference/events", "Devices"),
    ("reference/events", "Time zones"),
    ("reference/http-api", "Requests"),
    ("reference/http-api", "OpenAPI"),
    ("reference/http-api", "Errors"),
    (LIBRARIES, "Send from a server"),
    (LIBRARIES, "Send from a browser or an app"),
];

#[tokio::test(flavor = "multi_thread")]
async fn event_pages_match_the_command_output() {
    let hands = Terminal::start("baton dev").await;
    for (name, heading) in SECTIONS {
        let text = page::read(&format!("docs/{name}.md"));
        let text =
            text.replace("http://127.0.0.1:7400", &hands.endpoint).replace("http://127.0.0.1:7403", &hands.public);
        let endpoint = if name == LIBRARIES { &hands.socket } else { &hands.endpoint };
        let mut output = String::new();
        for (language, block) in page::blocks(page::section(&text, heading)) {
            match language {
                "text" => check(heading, &output, block),
                "js" => {}
                _ if block.starts_with("grpcurl") => hands.ingest(block).await,
                _ => {
                    output = hands
                        .run(&format!("set -e\nexport BATON_ENDPOINT={endpoint} no_proxy=127.0.0.1\n{block}"))
                        .await;
                }
            }
        }
        assert!(!output.is_empty(), "{heading} has commands");
    }
}

/// Asserts that the output has each expected line, ignoring column widths and values that vary between runs.
fn check(heading: &str, output: &str, expected: &str) {
    let plain = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    let output = plain(output);
    for line in expected.lines().map(plain) {
        let certain = line.split(" since ").next().and_then(|line| line.split(" (shard ").next()).unwrap();
        let certain = certain.trim_matches('…');
        assert!(output.contains(certain), "{heading}: `{certain}` is not in\n{output}");
    }
}
