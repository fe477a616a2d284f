//! The filters of a list of contacts: by email status, segment and tag.

use baton_customer::Customer;
use baton_model::permission::EmailState;
use baton_model::tags::{tag_text, tags};
use baton_model::text_id::SegmentId;
use baton_rpc::request::{invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;

use super::TEXT_BYTES_MAX;
use super::text::folded;
use crate::customers::CustomerService;
use crate::not_found::check_segment;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ContactFilter {
    /// Checked after the scan, because it depends on the suppression list.
    pub(super) state: Option<EmailState>,
    pub(super) segment: Option<SegmentId>,
    /// In lower case and without accents.
    tag: Option<String>,
}

impl ContactFilter {
    /// Whether the customer is in the segment and has the tag.
    pub(super) fn matches(&self, customer: &Customer) -> bool {
        let sections = customer.sections();
        let has_tag =
            |wanted: &String| tags(&sections.profile.traits).iter().any(|tag| folded(&tag_text(tag)) == *wanted);
        self.segment.as_ref().is_none_or(|segment| sections.segments.members.contains_key(segment))
            && self.tag.as_ref().is_none_or(has_tag)
    }
}

impl CustomerService {
    pub(super) fn contact_filter(&self, request: &pb::SearchCustomersRequest) -> Result<ContactFilter, RpcError> {
        let pb::SearchCustomersRequest { email_status, segment, tag, messages, .. } = request;
        let state = EmailState::from_name(email_status);
        if state.is_none() && !email_status.is_empty() {
            let names = EmailState::ALL.map(EmailState::name).join(", ");
            return Err(invalid_field("email_status", format!("is not a status: expected one of {names}")).into());
        }
        if state.is_some() && messages.is_some() {
            return Err(invalid_field("email_status", "cannot be combined with `messages`: remove one of them").into());
        }
        if tag.len() > TEXT_BYTES_MAX {
            return Err(invalid_field(
                "tag",
                format!("is {} bytes long, but the limit is {TEXT_BYTES_MAX}", tag.len()),
            )
            .into());
        }
        let filter = ContactFilter {
            state,
            segment: parse_optional_id("segment", segment, SegmentId::new)?,
            tag: Some(folded(tag.trim())).filter(|tag| !tag.is_empty()),
        };
        if let Some(segment) = &filter.segment {
            check_segment(&self.definitions.newest(), segment)?;
        }
        Ok(filter)
    }
}
