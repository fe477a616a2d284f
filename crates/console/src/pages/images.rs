//! The uploaded images.

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::text::bytes;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::upload::UploadForm;
use crate::visitor::{ConsoleVisitor, HttpCaller};

/// A generous limit for the upload form. The API enforces the exact limit for the image.
const FORM_BYTES_MAX: u64 = 2 << 20;
const TOO_LARGE: &str = "The image is larger than 1 MiB. A width of 1,200 pixels is enough for an email.";
/// The browser script converts other formats than PNG, JPEG and GIF.
const TYPES: &str = "image/*";
const IMAGE_BYTES_MAX: u64 = 1 << 20;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let images = context.visitor.api.images().list(pb::ListImagesRequest::default()).await?.into_inner().images;
    let body = html! {
        @if context.visitor.may_call(FormAction::DeleteImage.method()) {
            form.sheet.fields method="post" action=(PageUrl::new("images")) enctype="multipart/form-data" {
                input type="hidden" name="token" value=(context.visitor.csrf_token());
                label.drop {
                    "An image. Large photos are reduced."
                    input type="file" name="file" accept=(TYPES) required data-image data-bytes-max=(IMAGE_BYTES_MAX);
                }
                p { button.primary name="do" value="list" { "Upload" } }
            }
        }
        div.sheet {
            @if images.is_empty() { div.empty { h2 { "No images yet" } } }
            @for image in &images {
                div.item.fields {
                    p { b { bdi { (image.file_name) } } span.soft { " · " (bytes(image.bytes)) " · " (TimeFormatter::UTC.full(image.upload_time)) } }
                    a href=(image.url) { (image.url) }
                    (context.confirmed(
                        FormAction::DeleteImage,
                        &[("id", &image.id)],
                        "Delete",
                        &html! { p { "Emails that were already sent lose this image." } },
                    ))
                }
            }
        }
    };
    Ok(ConsolePage::new(NavSection::Templates, "Images", body))
}

/// Uploads an image. Redirects to the list, or returns the image's URL to the browser script.
pub(crate) async fn upload(
    caller: &HttpCaller,
    visitor: &ConsoleVisitor,
    body: Body,
) -> Result<Response, ConsoleError> {
    let UploadForm { form, mut files } = UploadForm::read(caller, visitor, body, FORM_BYTES_MAX, TOO_LARGE).await?;
    let (file_name, content) = files.swap_remove(0);
    let image = visitor
        .api
        .images()
        .upload(pb::UploadImageRequest { workspace: 0, content: content.into(), file_name })
        .await?
        .into_inner();
    Ok(if form.get("do") == "list" {
        Redirect::to(&PageUrl::new("images").to_string()).into_response()
    } else {
        image.url.into_response()
    })
}

/// Surrounds the input for an image's URL, which the script fills in after an upload.
pub(crate) fn chooser(url_input: &Html) -> Html {
    html! {
        div.drop.fields {
            label.scripted { "Upload an image" input type="file" accept=(TYPES) data-image data-bytes-max=(IMAGE_BYTES_MAX) data-too-large=(TOO_LARGE); }
            (url_input)
            p.hint role="status" { "Large photos are reduced. " a href=(PageUrl::new("images")) target="_blank" { "All images" } }
        }
    }
}
