//! Signs requests with AWS Signature Version 4, using the same library as backups.

use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::AccountError;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequest;
use reqwest::Request;

use super::{AccountSettings, invalid_header_error};
use crate::http::permanent_failure;

pub(in crate::http) struct AwsSigner {
    service: String,
    region: String,
    credential: AwsCredential,
}

impl AwsSigner {
    pub(super) fn new(
        keys: AccountSettings<'_>,
        service: &str,
        [region, id, secret]: [&String; 3],
        session: Option<&str>,
    ) -> Result<Self, AccountError> {
        let word = |key: &str| {
            let word = keys.get(key)?;
            word.bytes()
                .all(|byte| byte.is_ascii_graphic())
                .then(|| word.to_owned())
                .ok_or_else(|| invalid_header_error(key))
        };
        let token = session.filter(|key| keys.get(key).is_ok()).map(word).transpose()?;
        let credential = AwsCredential { key_id: word(id)?, secret_key: word(secret)?, token };
        Ok(Self { service: service.to_owned(), region: word(region)?, credential })
    }

    pub(super) fn sign(&self, request: &mut Request) -> Result<(), ProviderOutcome> {
        let unsigned =
            |error: &dyn std::error::Error| permanent_failure(format!("the request cannot be signed: {error}"));
        if request.headers().values().any(|value| value.to_str().is_err()) {
            return Err(permanent_failure("the request cannot be signed: a header is not ASCII".to_owned()));
        }
        let body = request.body().and_then(reqwest::Body::as_bytes).unwrap_or_default();
        let mut signed = HttpRequest::new(body.to_vec().into());
        *signed.method_mut() = request.method().clone();
        *signed.uri_mut() = request.url().as_str().parse().map_err(|error| unsigned(&error))?;
        *signed.headers_mut() = std::mem::take(request.headers_mut());
        let authorizer = AwsAuthorizer::new(&self.credential, &self.service, &self.region);
        authorizer.try_authorize(&mut signed, None).map_err(|error| unsigned(&error))?;
        *request.headers_mut() = signed.into_parts().0.headers;
        for (name, value) in request.headers_mut() {
            value.set_sensitive(matches!(name.as_str(), "authorization" | "x-amz-security-token"));
        }
        Ok(())
    }
}
