//! A compiled `call` step: an HTTP request whose response decides how the enrolment continues.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, TemplateId};

use crate::binding::ValueBinding;
use crate::step::StepTarget;

/// The id of the channel that all calls use. A `Channel` document can set its providers.
pub const CALL_CHANNEL: &str = "call";

/// Makes an HTTP request, and waits for the response.
#[derive(Debug, Clone)]
pub struct CallStep {
    /// The HTTP method, such as `POST`.
    pub method: &'static str,
    /// The URL, as literal text and placeholders.
    pub url: Vec<UrlPart>,
    /// The values of the URL's placeholders, by name.
    pub params: BTreeMap<String, ValueBinding>,
    /// Additional request headers.
    pub headers: BTreeMap<String, String>,
    /// The fields of the JSON body. If empty, the request has no body.
    pub body: BTreeMap<String, ValueBinding>,
    /// How long to wait for a response, including retries.
    pub timeout: CalendarSpan,
    /// The field of the enrolment's context in which the response is stored.
    pub output: Option<String>,
    /// The target after a status from 200 to 299.
    pub on_success: StepTarget,
    /// The target after any other final response.
    pub on_refusal: StepTarget,
    /// The target if there is no such response in time.
    pub on_timeout: StepTarget,
    /// Always [`CALL_CHANNEL`]. A call is delivered like a message, which has channels.
    pub channels: Vec<ChannelId>,
    /// Always [`CALL_CHANNEL`]. A call is delivered like a message, which has a template id.
    pub template: TemplateId,
}

/// A piece of a URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UrlPart {
    /// Literal text.
    Text(String),
    /// A placeholder for the parameter with this name.
    Param(String),
}
