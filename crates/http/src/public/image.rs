//! Uploaded images. An id is the hash of the content and its format, so a response never changes.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

use super::PagesState;

pub(super) async fn serve(State(pages): State<Arc<PagesState>>, Path(id): Path<String>) -> Response {
    let _permit = pages.image_permits.acquire().await;
    let media_type = format!("image/{}", id.rsplit('.').next().unwrap_or_default());
    match pages.preferences.image(id).await {
        Ok(Some(content)) => {
            ([(CONTENT_TYPE, media_type.as_str()), (CACHE_CONTROL, "public, max-age=31536000, immutable")], content)
                .into_response()
        }
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(_) => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}
