//! Downloads the attachments of emails, from the same hosts and with the same credentials as calls.

use baton_ports::channel::EmailAttachment;
use baton_ports::items::ItemsError::{self, Permanent, Unavailable};
use bytes::Bytes;
use reqwest::header::AUTHORIZATION;

use super::destination::ForbiddenAddressError;
use super::{CallProvider, read_whole};
use crate::webhook::transport_failure;

impl CallProvider {
    pub(super) async fn download_file(&self, url: &str) -> Result<Bytes, ItemsError> {
        let path = url.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
        // Some servers decode a path before they resolve it.
        if path.replace("%2e", ".").replace("%2f", "/").replace("%5c", "/").split(['/', '\\']).any(|part| part == "..")
        {
            return Err(Permanent("the path of its URL contains `..`".to_owned()));
        }
        let headers = self.authorization.clone().map(|value| (AUTHORIZATION, value)).into_iter().collect();
        let failed = |error: reqwest::Error| match ForbiddenAddressError::find_in(&error) {
            Some(forbidden) => Permanent(self.refuse(forbidden)),
            None => Unavailable(transport_failure(&error.without_url()).reason().to_owned()),
        };
        let response =
            self.client.get(self.allowed_url(url).map_err(Permanent)?).headers(headers).send().await.map_err(failed)?;
        let status = format!("the server responded with {}", response.status());
        match response.status().as_u16() {
            200 => {}
            202 | 401 | 407 | 408 | 425 | 429 | 500.. => return Err(Unavailable(status)),
            300..=399 => return Err(Permanent(format!("{status}, and redirects are not followed: use the final URL"))),
            _ => return Err(Permanent(status)),
        }
        match read_whole(response, EmailAttachment::TOTAL_BYTES_MAX).await.map_err(failed)? {
            None => {
                Err(Permanent(format!("it exceeds {} bytes: send a link instead", EmailAttachment::TOTAL_BYTES_MAX)))
            }
            Some(content) if content.is_empty() => Err(Permanent("it is empty".to_owned())),
            Some(content) => Ok(content.into_boxed_slice().into()),
        }
    }
}
