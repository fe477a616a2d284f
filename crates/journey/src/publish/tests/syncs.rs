//! Tests the validation of `Sync` documents, and the fields that they compute for list members.

use baton_model::profile::Profile;

use super::publish_files;
use crate::sync::SyncExclusion;

const DOCUMENTS: &str = "{kind: Segment, id: fans, rule: {did: {event: Liked}}}
---
{kind: Sync, id: other, segment: fans, to: crm, purpose: ads, fields: {id: customer.id}}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Sync, id: one, segment: fans, to: crm, ignore_consent: true, fields: {email: customer.traits.email, bio: customer.traits.bio}}";

#[test]
fn sync_errors_suggest_a_fix() {
    for (right, wrong, expected) in [
        ("segment: fans", "segment: fan", "did you mean `fans`?"),
        ("purpose: ads", "purpose: ad", "unknown purpose `ad`"),
        ("purpose: ads,", "", "or `ignore_consent: true`"),
        ("id: one", "id: one, list: other", "has the same list"),
        ("id: one", "id: 'o\"ne'", "use only letters"),
        ("id: one", "id: one, list: ''", "expected one line"),
        ("id: one", "id: one, every: 2d", "from `1s` to `1d`"),
        ("{email:", "{mail:", "set `key`"),
        ("customer.traits.bio", "customer.bio", "`customer.traits.NAME`"),
        ("customer.traits.bio", "event.name", "customer"),
    ] {
        let errors = publish_files(&[("a.yaml", &DOCUMENTS.replace(right, wrong))]).unwrap_err();
        assert!(errors[0].message.contains(expected), "{wrong}: {errors:?}");
    }
}

#[test]
fn a_member_has_only_trusted_traits_of_a_limited_size() {
    let set = publish_files(&[("a.yaml", DOCUMENTS)]).unwrap();
    let fields =
        |profile: &Profile| set.syncs["one"].member(&"ada".parse().unwrap(), profile, None, false).map(|it| it.1.len());
    let with_bio = |profile: &Profile, bytes| {
        let mut changed = profile.clone();
        changed.traits.insert("bio".to_owned(), "a".repeat(bytes).as_str().into());
        changed
    };
    let known =
        Profile { traits: serde_json::from_str(r#"{"email": "ada@example.org"}"#).unwrap(), ..Profile::default() };
    let mut changed = with_bio(&known, 10);
    assert_eq!([fields(&changed), fields(&with_bio(&known, 5_000))], [Ok(2), Err(SyncExclusion::Invalid)]);
    changed.mark_unsigned_since(&known);
    assert_eq!(fields(&changed), Ok(1));
}
