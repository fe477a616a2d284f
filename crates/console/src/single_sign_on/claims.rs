//! What an identity provider says about a user, and which entries of `oidc.roles` that matches.

use serde_json::Value;
use sha2::{Digest, Sha256};

/// A longer id is replaced by its hash, so that it fits into records beside the name.
const ID_BYTES_MAX: usize = 80;

/// A personal Google account can have a verified address at a company, and keeps it after its owner has left. Only the
/// claim `hd` shows that the company manages the account.
const GOOGLE: &str = "https://accounts.google.com";

/// Verified claims, as a JSON object.
pub(super) struct OidcClaims(pub(super) Value);

impl OidcClaims {
    /// Adds the claims of the user info endpoint.
    pub(super) fn with(mut self, info: Value) -> Self {
        if let (Value::Object(claims), Value::Object(info)) = (&mut self.0, info) {
            if info.get("email").is_some_and(|email| Some(email) != claims.get("email")) {
                claims.remove("email_verified");
            }
            claims.extend(info);
        }
        self
    }

    /// A claim by its name or its dotted path.
    pub(super) fn get(&self, path: &str) -> Option<&Value> {
        nested(&self.0, path)
    }

    /// Whether the user is in a group, or is meant by `email:ADDRESS` or `domain:DOMAIN`.
    pub(super) fn matches(&self, grantee: &str, groups_claim: &str) -> bool {
        let is = |own: Option<&str>, wanted| own.is_some_and(|own| own.eq_ignore_ascii_case(wanted));
        match grantee.split_once(':') {
            Some(("email", address)) if address.contains('@') => is(self.verified_email(), address),
            Some(("domain", domain)) if domain.contains('.') => is(self.verified_domain(), domain),
            _ if groups_claim == "email" => is(self.verified_email(), grantee),
            _ => match self.get(groups_claim) {
                Some(Value::Array(groups)) => groups.iter().any(|group| group == grantee),
                Some(Value::Object(groups)) => groups.contains_key(grantee),
                group => group.is_some_and(|group| group == grantee),
            },
        }
    }

    /// Why a user has no role, for them and for the log.
    pub(super) fn refusal(&self, groups_claim: &str) -> String {
        let cause = if self.0["_claim_names"].get(groups_claim).is_some() || self.0["hasgroups"] == true {
            "You are in too many groups for the identity provider to list them, so it must send app roles instead."
                .to_owned()
        } else if self.get(groups_claim).is_none() {
            format!("You have no role in Baton, and the identity provider sent no claim “{groups_claim}”.")
        } else {
            format!("None of your groups (the claim “{groups_claim}”) has a role in Baton.")
        };
        let unverified = if self.get("email").is_some() && self.verified_email().is_none() {
            " Your email address is not verified."
        } else {
            ""
        };
        format!("{cause}{unverified} Ask an administrator about the user {}.", self.id())
    }

    pub(super) fn name(&self) -> &str {
        ["name", "preferred_username", "email", "sub"]
            .iter()
            .find_map(|claim| self.0[claim].as_str())
            .unwrap_or_default()
    }

    pub(super) fn id(&self) -> String {
        let id = self.verified_email().or(self.0["sub"].as_str()).unwrap_or_default();
        let is_plain =
            id.len() <= ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_graphic() && !b"()".contains(&byte));
        if is_plain { id.to_owned() } else { hex::encode(&Sha256::digest(id)[..16]) }
    }

    /// Returns the email address only if it is verified, because users can choose an unverified one freely.
    fn verified_email(&self) -> Option<&str> {
        self.0["email"].as_str().filter(|_| self.0["email_verified"] == true)
    }

    fn verified_domain(&self) -> Option<&str> {
        let (_, domain) = self.verified_email()?.rsplit_once('@')?;
        if self.0["iss"] == GOOGLE { self.0["hd"].as_str() } else { Some(domain) }
    }
}

/// Whether an entry of `oidc.roles` needs a verified email address.
pub(super) fn is_by_email(grantee: &str, groups_claim: &str) -> bool {
    groups_claim == "email" || matches!(grantee.split_once(':'), Some(("email" | "domain", _)))
}

/// Looks up a dotted path. Names can contain dots themselves, as `https://shop.example/groups` does.
fn nested<'v>(value: &'v Value, path: &str) -> Option<&'v Value> {
    value
        .get(path)
        .or_else(|| path.match_indices('.').find_map(|(dot, _)| nested(value.get(&path[..dot])?, &path[dot + 1..])))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_user_cannot_choose_their_id() {
        assert_eq!(OidcClaims(json!({"sub": "1", "email": "a@b.example", "email_verified": true})).id(), "a@b.example");
        assert_eq!(OidcClaims(json!({"sub": "1", "email": "a@b.example"})).id(), "1");
        assert!(!OidcClaims(json!({"sub": "1) (key admin"})).id().contains("key"));
    }

    #[test]
    fn a_personal_google_account_is_not_in_the_domain_of_its_address() {
        let personal = OidcClaims(json!({"iss": GOOGLE, "email": "mara@shop.example", "email_verified": true}));
        assert!(!personal.matches("domain:shop.example", "groups"));
        assert!(personal.with(json!({"hd": "shop.example"})).matches("domain:shop.example", "groups"));
    }

    #[test]
    fn a_verification_does_not_pass_to_another_address() {
        let claims = OidcClaims(json!({"email": "mara@shop.example", "email_verified": true}));
        assert!(claims.matches("Mara@shop.example", "email"));
        assert!(!claims.with(json!({"email": "sam@shop.example"})).matches("sam@shop.example", "email"));
    }

    #[test]
    fn names_in_a_path_can_have_dots() {
        let claims = OidcClaims(json!({"resource_access": {"baton.shop": {"roles": ["platform"]}}}));
        assert!(claims.matches("platform", "resource_access.baton.shop.roles"));
    }
}
