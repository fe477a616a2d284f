//! Forms with files. A file stays in memory only while its request is handled.

use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use multer::{Constraints, Multipart, SizeLimit};

use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::{ConsoleVisitor, HttpCaller};

const FILES_MAX: usize = 10;

pub(crate) struct UploadForm {
    pub(crate) form: PageUrl,
    /// The name and contents of each file.
    pub(crate) files: Vec<(String, Bytes)>,
}

impl UploadForm {
    /// Reads a form that needs a file. `too_large` is the error message for a form beyond `bytes_max`.
    pub(crate) async fn read(
        caller: &HttpCaller,
        visitor: &ConsoleVisitor,
        body: Body,
        bytes_max: u64,
        too_large: &str,
    ) -> Result<Self, ConsoleError> {
        let upload = Self::read_optional(caller, visitor, body, bytes_max, too_large).await?;
        if !(1..=FILES_MAX).contains(&upload.files.len()) {
            return Err(ConsoleError::new(StatusCode::BAD_REQUEST, &format!("choose 1 to {FILES_MAX} files")));
        }
        Ok(upload)
    }

    /// Like [`Self::read`], but accepts any number of files.
    pub(crate) async fn read_optional(
        caller: &HttpCaller,
        visitor: &ConsoleVisitor,
        body: Body,
        bytes_max: u64,
        too_large: &str,
    ) -> Result<Self, ConsoleError> {
        let refuse = |error| match error {
            multer::Error::StreamSizeExceeded { .. } => ConsoleError::new(StatusCode::PAYLOAD_TOO_LARGE, too_large),
            _ => ConsoleError::new(StatusCode::BAD_REQUEST, "the upload is incomplete: try again"),
        };
        let boundary =
            multer::parse_boundary(caller.header(CONTENT_TYPE.as_str()).unwrap_or_default()).map_err(refuse)?;
        let limit = Constraints::new().size_limit(SizeLimit::new().whole_stream(bytes_max));
        let mut parts = Multipart::with_constraints(body.into_data_stream(), boundary, limit);
        let mut form = PageUrl::new("upload");
        let mut files = Vec::new();
        while let Some(part) = parts.next_field().await.map_err(refuse)? {
            let name = part.name().unwrap_or_default().to_owned();
            match part.file_name().map(str::to_owned) {
                None => form = form.with(&name, &part.text().await.map_err(refuse)?),
                Some(file_name) if file_name.is_empty() => {}
                Some(file_name) => files.push((file_name, part.bytes().await.map_err(refuse)?)),
            }
        }
        if !visitor.is_valid_csrf_token(form.get("token")) {
            return Err(ConsoleError::invalid_form_token());
        }
        Ok(Self { form, files })
    }
}
