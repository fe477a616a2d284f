//! An invoice with copies and a PDF passes through the mail server, and Python's `email` package reads it.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;

use super::{EximServer, wait_for_messages, write};
use crate::harness::{NodeProcess, apply, eventually};

/// Long enough to be folded.
const NAME: &str = "Rechnung für Zoë Müller-Lüdenscheidt über 3 × 煎茶 vom 2. März 2026.pdf";

const READER: &str = "
import base64, email, email.policy, json, sys
mail = email.message_from_string(sys.argv[1], policy=email.policy.strict)
files = [[f.get_filename(), f.get_content_type(), base64.b64encode(f.get_content()).decode()] for f in mail.iter_attachments()]
print(json.dumps([mail['cc'], mail['bcc'], mail['x-order'], mail.get_body().get_content().strip(), files]))
";

/// Has every byte, and line endings that a relay would change.
fn pdf() -> Vec<u8> {
    [
        b"%PDF-1.7\n1 0 obj\r<</Length 256>>stream\r\n".to_vec(),
        (0..=255).collect(),
        b"\nendstream endobj\n%%EOF".to_vec(),
    ]
    .concat()
}

/// Serves the PDF once.
pub(super) struct FileServer {
    origin: String,
}

impl FileServer {
    pub(super) async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
            while lines.next_line().await.unwrap().is_some_and(|line| !line.is_empty()) {}
            let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", pdf().len());
            lines.into_inner().write_all(&[head.into_bytes(), pdf()].concat()).await.unwrap();
        });
        Self { origin }
    }

    pub(super) fn section(&self) -> String {
        format!("[delivery.providers.files]\ntype = 'call'\nhosts = ['{}']\n", self.origin)
    }
}

/// Each customer has two letters by now.
pub(super) async fn arrives_intact(node: &NodeProcess, server: &EximServer, files: &FileServer) {
    let template = json!({
        "kind": "Template",
        "id": "letter",
        "subject": "Invoice",
        "text": "Anbei",
        "html": "<p>Anbei</p>",
        "cc": "ben@example.org",
        "bcc": ["nobody@elsewhere.example", "cleo@example.org"],
        "headers": {"X-Order": "Nº 7"},
        "attachments": [{"url": files.origin, "name": NAME, "provider": "files"}],
    });
    apply(node, &template.to_string()).await;
    write(node, 3, ["ada"]).await;
    let listed = wait_for_messages(node, "ada", 3, "accepted").await.to_string();
    assert!(listed.contains("no copy to nobody@elsewhere.example"), "{listed}");
    for customer in ["ada", "ben", "cleo"] {
        let is_whole = |mail: &String| mail.trim_end().ends_with("--");
        let mail =
            eventually("the invoice", async || server.mailbox(customer).into_iter().nth(2).filter(is_whole)).await;
        let read =
            Command::new("python3").args(["-c", READER, mail.split_once('\n').unwrap().1]).output().await.unwrap();
        let found: Value = serde_json::from_slice(&read.stdout).unwrap_or_else(|_| panic!("{read:?}"));
        let file = json!([NAME, "application/pdf", BASE64_STANDARD.encode(pdf())]);
        assert_eq!(found, json!(["ben@example.org", null, "Nº 7", "<p>Anbei</p>", [file]]));
    }
}
