//! The golden bytes of a document that records its authorship.

use baton_model::authorship::{DocumentAuthorship, EditMark, EditMarks};
use baton_model::ids::ClusterId;
use baton_storage::records::{PublishedDocument, document_write, documents_at};

use crate::golden::golden;
use crate::samples::published_document;
use crate::{stored, text};

#[test]
fn authorship_matches_golden_bytes() {
    let plain = published_document();
    let mut edits = EditMarks::default();
    edits.add(ClusterId(7), EditMark { version: plain.version, published_at: plain.published_at });
    let authorship = DocumentAuthorship {
        by: "Mara".to_owned(),
        source: "the console".to_owned(),
        owner: "example.com/shop/cart.yaml".to_owned(),
        edits,
    };
    let document = PublishedDocument { authorship: Some(authorship), ..plain };
    let written = vec![text(&document_write(&document))];
    assert_eq!(written, golden("authorship-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let rows = stored(&directory, "authorship-1.txt");
    assert_eq!(documents_at(rows.as_ref(), document.version).unwrap(), [document]);
}
