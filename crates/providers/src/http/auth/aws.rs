//! AWS signature version 4, by the signer that backups use.

use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::AccountError;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequest;
use reqwest::Request;

use super::{Keys, no_header};
use crate::http::for_good;

pub(in crate::http) struct Aws {
    service: String,
    region: String,
    credential: AwsCredential,
}

impl Aws {
    pub(super) fn new(
        keys: Keys<'_>,
        service: &str,
        [region, id, secret]: [&String; 3],
        session: Option<&str>,
    ) -> Result<Self, AccountError> {
        let word = |key: &str| {
            let word = keys.get(key)?;
            word.bytes().all(|byte| byte.is_ascii_graphic()).then(|| word.to_owned()).ok_or_else(|| no_header(key))
        };
        let token = session.filter(|key| keys.get(key).is_ok()).map(word).transpose()?;
        let credential = AwsCredential { key_id: word(id)?, secret_key: word(secret)?, token };
        Ok(Self { service: service.to_owned(), region: word(region)?, credential })
    }

    pub(super) fn sign(&self, request: &mut Request) -> Result<(), ProviderOutcome> {
        let unsigned = |error: &dyn std::error::Error| for_good(format!("the request cannot be signed: {error}"));
        if request.headers().values().any(|value| value.to_str().is_err()) {
            return Err(for_good("the request cannot be signed: a header is not ASCII".to_owned()));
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
