//! Language tags (BCP 47), and the lookup of the best available language for a customer (RFC 4647 §3.4).

use std::fmt;

use crate::profile::Profile;

/// The maximum length of a tag. Common tags, such as `zh-Hant-TW`, have at most 12 bytes.
const BYTES_MAX: usize = 35;

/// A language tag such as `de`, `fr-CA` or `zh-Hant-TW`, normalised so that tags can be compared as strings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Language(String);

impl Language {
    /// Parses a tag in any letter case, with `-` or `_` as the separator.
    pub fn new(tag: &str) -> Option<Self> {
        let parts: Vec<&str> = tag.split(['-', '_']).collect();
        let is_part = |part: &&str| (1..=8).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_alphanumeric());
        let is_language = |part: &str| matches!(part.len(), 2 | 3) && part.bytes().all(|b| b.is_ascii_alphabetic());
        if tag.len() > BYTES_MAX || !is_language(parts[0]) || !parts.iter().all(is_part) {
            return None;
        }
        let subtags = parts.iter().enumerate().map(|(index, part)| normalise_subtag(index, part));
        Some(Self(subtags.collect::<Vec<_>>().join("-")))
    }

    /// Returns the first valid language among the trait `language`, the trait `locale` and the last `context.locale`.
    /// The later ones are not fallbacks: if the preferred language has no translation, the customer gets the default
    /// text, not their browser's language.
    pub fn from_profile(profile: &Profile) -> Option<Self> {
        let seen = profile.last_seen.locale.as_deref();
        let candidates = [profile.text_trait("language"), profile.text_trait("locale"), seen];
        candidates.into_iter().flatten().find_map(Self::from_locale)
    }

    /// Parses the leading tag of a locale such as `de_DE.UTF-8`, or of a browser's list such as `fr-CH, fr;q=0.9`.
    pub fn from_locale(text: &str) -> Option<Self> {
        let ends = |c: char| !c.is_ascii_alphanumeric() && !['-', '_'].contains(&c);
        Self::new(text.trim().split(ends).next()?)
    }

    /// Drops trailing subtags until the language is available. Returns `None` if the caller has to use its default.
    pub fn nearest(&self, is_available: impl Fn(&Self) -> bool) -> Option<Self> {
        let mut range = self.clone();
        while !is_available(&range) {
            let (shorter, _) = range.0.rsplit_once('-')?;
            // A single-letter subtag only introduces the next subtag, so drop it too.
            let shorter =
                shorter.rsplit_once('-').filter(|(_, last)| last.len() == 1).map_or(shorter, |(rest, _)| rest);
            range = Self(shorter.to_owned());
        }
        Some(range)
    }
}

impl fmt::Display for Language {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Applies the letter case of RFC 5646 §2.1.1: upper case for regions, title case for scripts, otherwise lower case.
fn normalise_subtag(index: usize, part: &str) -> String {
    match part.len() {
        2 if index > 0 => part.to_ascii_uppercase(),
        4 if index > 0 => part[..1].to_ascii_uppercase() + &part[1..].to_ascii_lowercase(),
        _ => part.to_ascii_lowercase(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Value;

    #[test]
    fn tags_are_validated_and_normalised() {
        let check = |tag: &str, expected: Option<&str>| {
            assert_eq!(Language::new(tag).map(|language| language.to_string()).as_deref(), expected, "{tag}");
        };
        for (tag, expected) in
            [("de", "de"), ("DE", "de"), ("fr_ca", "fr-CA"), ("ZH-HANT-tw", "zh-Hant-TW"), ("es-419", "es-419")]
        {
            check(tag, Some(expected));
        }
        for tag in ["", "d", "german", "de-", "-de", "d1", "de AT", "de.AT", "dé", "de-abcdefghi", &"de-a".repeat(20)]
        {
            check(tag, None);
        }
    }

    #[test]
    fn lookup_falls_back_by_dropping_subtags() {
        let check = |wanted: &str, available: &[&str], expected: Option<&str>| {
            let is_available = |language: &Language| available.contains(&language.to_string().as_str());
            let found = Language::new(wanted).unwrap().nearest(is_available).map(|language| language.to_string());
            assert_eq!(found.as_deref(), expected, "{wanted} among {available:?}");
        };
        check("de-AT", &["de", "de-AT"], Some("de-AT"));
        check("de_at", &["de", "de-DE"], Some("de"));
        check("de", &["de-DE"], None);
        check("zh-Hant-TW", &["zh", "zh-Hant"], Some("zh-Hant"));
        check("zh-Hant-x-private", &["zh-Hant-x", "zh"], Some("zh"));
        check("fr", &["de"], None);
    }

    #[test]
    fn profile_uses_the_first_valid_language() {
        let check = |traits: &[(&str, &str)], seen: Option<&str>, expected: Option<&str>| {
            let fields = traits.iter().map(|(name, text)| ((*name).to_owned(), Value::from(*text))).collect();
            let mut profile = Profile { traits: fields, ..Profile::default() };
            profile.last_seen.locale = seen.map(Into::into);
            let found = Language::from_profile(&profile).map(|language| language.to_string());
            assert_eq!(found.as_deref(), expected, "{traits:?} {seen:?}");
        };
        check(&[("language", "de"), ("locale", "fr-FR")], Some("it"), Some("de"));
        check(&[("language", "German"), ("locale", "de_AT.UTF-8")], None, Some("de-AT"));
        check(&[("locale", " ")], Some("fr-CH, fr;q=0.9, en;q=0.8"), Some("fr-CH"));
        check(&[("country", "DE")], None, None);
    }
}
