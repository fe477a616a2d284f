//! Language tags (BCP 47), and the lookup of the best available language for a customer. Old codes, scripts and writing
//! directions come from the Unicode CLDR, through ICU4X.

use std::collections::BTreeMap;
use std::fmt;

use icu_locale::{LanguageIdentifier, Locale, LocaleCanonicalizer, LocaleDirectionality, LocaleExpander};

use crate::profile::Profile;

/// The maximum length of a tag. Common tags, such as `zh-Hant-TW`, have at most 12 bytes.
const BYTES_MAX: usize = 35;

/// The codes under which a translation into the same language can be written. CLDR has `no` as the parent of `nb`, and
/// the second code of the others as an old one.
const SYNONYMS: [[&str; 2]; 5] = [["nb", "no"], ["he", "iw"], ["id", "in"], ["yi", "ji"], ["fil", "tl"]];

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

    /// Parses the leading tag of a locale such as `de_DE.UTF-8`, or of a browser's list such as `fr-CH, fr;q=0.9`. An
    /// old code becomes the current one, as in `iw_IL` and `he-IL`.
    pub fn from_locale(text: &str) -> Option<Self> {
        let ends = |c: char| !c.is_ascii_alphanumeric() && !['-', '_'].contains(&c);
        let written = Self::new(text.trim().split(ends).next()?)?;
        let Ok(mut locale) = written.0.parse::<Locale>() else { return Some(written) };
        LocaleCanonicalizer::new_common().canonicalize(&mut locale);
        Self::new(&locale.to_string()).or(Some(written))
    }

    /// Returns the closest available language, or `None` if the caller has to use its default. The script counts for
    /// more than the region, and another region is taken only to get the right script.
    pub fn nearest(&self, is_available: impl Fn(&Self) -> bool) -> Option<Self> {
        if is_available(self) {
            return Some(self.clone());
        }
        let (code, rest) = self.0.split_at(self.0.find('-').unwrap_or(self.0.len()));
        let synonym =
            SYNONYMS.iter().find(|codes| codes.contains(&code)).and_then(|it| it.iter().find(|it| **it != code));
        let codes = || std::iter::once(&code).chain(synonym);
        let mut endings = self.endings(rest).into_iter();
        endings.find_map(|ending| codes().map(|code| Self([code, ending.as_str()].concat())).find(&is_available))
    }

    /// Whether the language is written from right to left.
    pub fn is_right_to_left(&self) -> bool {
        let current = Self::from_locale(&self.0).and_then(|language| language.identifier());
        current.is_some_and(|id| LocaleDirectionality::new_common().is_right_to_left(&id))
    }

    /// Returns what can follow the code in the tag of a translation for this language, the best first. `rest` follows
    /// the code in its own tag.
    fn endings(&self, mut rest: &str) -> Vec<String> {
        let mut endings = Vec::new();
        while let Some((shorter, last)) = rest.rsplit_once('-') {
            // A single-letter subtag only introduces the next one.
            endings.extend((last.len() > 1).then(|| rest.to_owned()));
            rest = shorter;
        }
        endings.push(String::new());
        let Some(own) = self.identifier() else { return endings };
        let likely = |script, region| {
            let mut id = LanguageIdentifier::from((own.language, script, region));
            LocaleExpander::new_common().maximize(&mut id);
            id
        };
        let Some(script) = likely(own.script, own.region).script else { return endings };
        let is_usual = likely(None, None).script == Some(script);
        let bare = endings.pop();
        if let Some(region) = own.region {
            let with_region = endings.iter().rposition(|it| it.ends_with(region.as_str())).map_or(0, |it| it + 1);
            let implies_script = likely(None, Some(region)).script == Some(script);
            let forms = [Some(format!("-{script}-{region}")), implies_script.then(|| format!("-{region}"))];
            endings.splice(with_region..with_region, forms.into_iter().flatten());
        }
        endings.push(format!("-{script}"));
        endings.extend(bare.clone().filter(|_| is_usual));
        // Translations into Chinese are usually named by the region that stands for their script.
        if let Some(region) = likely(Some(script), None).region.filter(|_| own.language.as_str() == "zh") {
            endings.extend([format!("-{region}"), format!("-{script}-{region}")]);
        }
        endings.extend(bare.filter(|_| !is_usual));
        endings
    }

    fn identifier(&self) -> Option<LanguageIdentifier> {
        self.0.parse::<Locale>().ok().map(|locale| locale.id)
    }
}

/// A text with its translations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TranslatedText {
    /// The text in the default language.
    pub original: String,
    /// The translations.
    pub languages: BTreeMap<Language, String>,
}

impl TranslatedText {
    /// Returns the closest translation, or else the original.
    pub fn get(&self, wanted: Option<&Language>) -> &str {
        let nearest = wanted.and_then(|wanted| wanted.nearest(|language| self.languages.contains_key(language)));
        nearest.map_or(&self.original, |language| &self.languages[&language])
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
    fn locales_of_phones_find_their_script_and_their_current_code() {
        for (locale, available, expected) in [
            ("zh-Hant-TW", "zh zh-CN zh-TW", Some("zh-TW")),
            ("zh-HK", "zh-CN zh-TW", Some("zh-TW")),
            ("zh-Hant-HK", "zh-HK zh-Hant zh-TW", Some("zh-HK")),
            ("zh-Hans-HK", "zh-CN zh-HK", Some("zh-CN")),
            ("zh_TW", "zh zh-Hans zh-Hant", Some("zh-Hant")),
            ("zh-CN", "zh-Hans zh-Hant", Some("zh-Hans")),
            ("zh-TW", "zh", Some("zh")),
            ("zh-TW", "zh-CN", None),
            ("sr-ME", "sr sr-Latn", Some("sr-Latn")),
            ("sr-Latn-RS", "sr-RS sr-Latn", Some("sr-Latn")),
            ("iw_IL", "he", Some("he")),
            ("he-IL", "iw", Some("iw")),
            ("in_ID", "id", Some("id")),
            ("nb-NO", "no", Some("no")),
            ("no", "nb", Some("nb")),
            ("en-GB", "en-US", None),
        ] {
            let is_available = |language: &Language| available.split(' ').any(|tag| tag == language.0);
            let found = Language::from_locale(locale).unwrap().nearest(is_available);
            assert_eq!(found.map(|language| language.0).as_deref(), expected, "{locale} among {available}");
        }
        let is_rtl = |tag| Language::new(tag).unwrap().is_right_to_left();
        assert_eq!(
            ["ar", "he-IL", "iw", "fa", "pa-PK", "pa", "de"].map(is_rtl),
            [true, true, true, true, true, false, false]
        );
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
