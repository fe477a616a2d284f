//! Joins the pages of a customer's export into one JSON document.

use prost::Message;
use serde_json::Value;

use crate::json;
use crate::pb::v1 as pb;

/// The lists that a document has even if they are empty.
const LISTS: [&str; 2] = ["messages", "timeline"];

/// Appends a page to the pages before it. Afterwards `whole` has the token of the next page.
pub fn append(whole: &mut pb::ExportCustomerResponse, page: &pb::ExportCustomerResponse) {
    whole.next_page_token.clear();
    whole.merge(page.encode_to_vec().as_slice()).expect("a message decodes what it has encoded");
}

/// Returns the export as JSON. Its field `truncated` indicates whether pages are missing.
pub fn to_json(mut whole: pb::ExportCustomerResponse) -> Value {
    let is_truncated = !std::mem::take(&mut whole.next_page_token).is_empty();
    let mut document = json::from_pb(&whole);
    for list in LISTS {
        if document[list].is_null() {
            document[list] = Value::Array(Vec::new());
        }
    }
    document["truncated"] = is_truncated.into();
    document
}
