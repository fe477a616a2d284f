//! The language of a customer, and which of several texts is in it: tags as in BCP 47, looked up as RFC 4647 §3.4 says.

use std::fmt;

use crate::profile::Profile;

/// The most bytes of a tag. Those that people use have at most 12 (`zh-Hant-TW`).
const BYTES_MAX: usize = 35;

/// A language, such as `de`, `fr-CA` or `zh-Hant-TW`. It is written in one way, so equal ones are the same.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Language(String);

impl Language {
    /// The language of that tag, in any letter case and also with `_`.
    pub fn new(tag: &str) -> Option<Self> {
        let parts: Vec<&str> = tag.split(['-', '_']).collect();
        let is_part = |part: &&str| (1..=8).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_alphanumeric());
        let is_language = |part: &str| matches!(part.len(), 2 | 3) && part.bytes().all(|b| b.is_ascii_alphabetic());
        if tag.len() > BYTES_MAX || !is_language(parts[0]) || !parts.iter().all(is_part) {
            return None;
        }
        let written = parts.iter().enumerate().map(|(place, part)| in_its_case(place, part));
        Some(Self(written.collect::<Vec<_>>().join("-")))
    }

    /// The language of a customer: the trait `language`, else `locale`, else the last `context.locale`. The first that can be read counts
    /// alone: who asks for English gets what is there for everybody, and not the language of their browser.
    pub fn of(profile: &Profile) -> Option<Self> {
        let seen = profile.last_seen.locale.as_deref();
        let stated = [profile.text_trait("language"), profile.text_trait("locale"), seen];
        stated.into_iter().flatten().find_map(Self::stated)
    }

    /// A language as systems keep it: also `de_DE.UTF-8`, and the list of a browser, `fr-CH, fr;q=0.9`.
    pub fn stated(text: &str) -> Option<Self> {
        let ends = |c: char| !c.is_ascii_alphanumeric() && !['-', '_'].contains(&c);
        Self::new(text.trim().split(ends).next()?)
    }

    /// The nearest language that `is_there`: itself, then without its last part, and so on. `None` is the default.
    pub fn nearest(&self, is_there: impl Fn(&Self) -> bool) -> Option<Self> {
        let mut range = self.clone();
        while !is_there(&range) {
            let (shorter, _) = range.0.rsplit_once('-')?;
            // A single letter means nothing without what follows it.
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

/// A part as RFC 5646 §2.1.1 writes it: regions in capitals, scripts with one.
fn in_its_case(place: usize, part: &str) -> String {
    match part.len() {
        2 if place > 0 => part.to_ascii_uppercase(),
        4 if place > 0 => part[..1].to_ascii_uppercase() + &part[1..].to_ascii_lowercase(),
        _ => part.to_ascii_lowercase(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Value;

    #[test]
    fn a_language_is_written_in_one_way() {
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
    fn the_nearest_language_is_found_by_leaving_parts_out() {
        let check = |wanted: &str, there: &[&str], expected: Option<&str>| {
            let is_there = |language: &Language| there.contains(&language.to_string().as_str());
            let found = Language::new(wanted).unwrap().nearest(is_there).map(|language| language.to_string());
            assert_eq!(found.as_deref(), expected, "{wanted} among {there:?}");
        };
        check("de-AT", &["de", "de-AT"], Some("de-AT"));
        check("de_at", &["de", "de-DE"], Some("de"));
        check("de", &["de-DE"], None);
        check("zh-Hant-TW", &["zh", "zh-Hant"], Some("zh-Hant"));
        check("zh-Hant-x-private", &["zh-Hant-x", "zh"], Some("zh"));
        check("fr", &["de"], None);
    }

    #[test]
    fn a_customer_has_the_first_language_that_can_be_read() {
        let check = |traits: &[(&str, &str)], seen: Option<&str>, expected: Option<&str>| {
            let traits_of_them = traits.iter().map(|(name, text)| ((*name).to_owned(), Value::from(*text))).collect();
            let mut profile = Profile { traits: traits_of_them, ..Profile::default() };
            profile.last_seen.locale = seen.map(Into::into);
            let found = Language::of(&profile).map(|language| language.to_string());
            assert_eq!(found.as_deref(), expected, "{traits:?} {seen:?}");
        };
        check(&[("language", "de"), ("locale", "fr-FR")], Some("it"), Some("de"));
        check(&[("language", "German"), ("locale", "de_AT.UTF-8")], None, Some("de-AT"));
        check(&[("locale", " ")], Some("fr-CH, fr;q=0.9, en;q=0.8"), Some("fr-CH"));
        check(&[("country", "DE")], None, None);
    }
}
