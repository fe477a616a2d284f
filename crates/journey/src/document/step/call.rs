//! The document syntax of the `call` step of a journey.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::StepId;

use crate::document::WORD_BYTES_MAX;
use crate::document::binding::BindingDocument;

/// The most fields, headers and values in a URL.
pub(crate) const FIELDS_MAX: usize = 64;

/// Makes an HTTP request through a provider of the channel `call`, and waits for the response.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "CallStep")]
pub struct CallDocument {
    /// The HTTP method.
    #[serde(default)]
    pub method: MethodDocument,
    /// The HTTP or HTTPS URL, with a fixed host. A placeholder such as `{id}` is replaced by that entry of `params`.
    pub url: String,
    /// The values of the URL's placeholders, by name.
    #[serde(default)]
    #[schemars(extend("maxProperties" = FIELDS_MAX))]
    pub params: BTreeMap<String, BindingDocument>,
    /// Additional request headers, as literal strings. Baton sets `Host`, `Content-Length`, `Content-Type` and
    /// `Idempotency-Key` itself.
    #[serde(default)]
    #[schemars(extend("maxProperties" = FIELDS_MAX))]
    pub headers: BTreeMap<String, String>,
    /// The fields of the JSON request body. Not allowed with `GET`.
    #[serde(default)]
    #[schemars(extend("maxProperties" = FIELDS_MAX))]
    pub body: BTreeMap<String, BindingDocument>,
    /// The longest time to wait for a response, including all retries.
    pub timeout: CalendarSpan,
    /// The name under which the response is stored. With `output: crm`, later steps can read `context.crm.status` and
    /// `context.crm.body`.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub output: Option<String>,
    /// The step to continue at after a response with a status from 200 to 299. Defaults to the next step.
    #[serde(default)]
    pub on_2xx: Option<StepId>,
    /// The step to continue at after any other response that is not retried. Defaults to the next step.
    #[serde(default)]
    pub on_4xx: Option<StepId>,
    /// The step to continue at if the call fails or times out without such a response. Defaults to the next step.
    #[serde(default)]
    pub on_timeout: Option<StepId>,
}

/// An HTTP method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "UPPERCASE")]
#[expect(missing_docs, reason = "the variants are the HTTP methods")]
#[schemars(rename = "HttpMethod")]
pub enum MethodDocument {
    Get,
    #[default]
    Post,
    Put,
    Patch,
    Delete,
}

impl MethodDocument {
    /// Returns the name of the HTTP method, such as `POST`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Patch => "PATCH",
            Self::Delete => "DELETE",
        }
    }
}
