//! A call step: a service is asked over HTTP, and its answer decides how the enrolment goes on.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, TemplateId};

use crate::binding::Binding;
use crate::step::Target;

/// The channel of all calls. A document may say which providers it has.
pub const CALL: &str = "call";

/// Asks a service.
#[derive(Debug, Clone)]
pub struct Call {
    /// Such as `POST`.
    pub method: &'static str,
    /// Where, in pieces.
    pub url: Vec<UrlPart>,
    /// What stands in the URL, by name.
    pub params: BTreeMap<String, Binding>,
    /// Headers of its own.
    pub headers: BTreeMap<String, String>,
    /// Fields of the JSON that it gets; no body without any.
    pub body: BTreeMap<String, Binding>,
    /// How long to wait for an answer, with all tries.
    pub timeout: CalendarSpan,
    /// Where in the context the answer is kept.
    pub output: Option<String>,
    /// Where it goes after an answer of 200 to 299.
    pub on_success: Target,
    /// Where it goes after any other answer.
    pub on_refusal: Target,
    /// Where it goes without an answer.
    pub on_timeout: Target,
    /// [`CALL`], as a message has its channels.
    pub channels: Vec<ChannelId>,
    /// [`CALL`], as a message has its template.
    pub template: TemplateId,
}

/// A piece of a URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UrlPart {
    /// As it is.
    Text(String),
    /// The value of that name.
    Param(String),
}
