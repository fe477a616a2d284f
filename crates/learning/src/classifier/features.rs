//! A text as a sparse vector: TF-IDF of its words, word pairs, and runs of three to five characters. Stored tables
//! depend on all of this.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Characters beyond this limit are ignored.
const CHARS_MAX: usize = 2_000;

/// A longer word is cut off.
const WORD_CHARS_MAX: usize = 40;

/// A feature must occur in this many examples, so that nothing is stored that only one person wrote.
const EXAMPLES_MIN: usize = 2;

/// The `(index, weight)` of each known feature of a text, in ascending order.
pub(super) type SparseVector = Vec<(u32, f32)>;

/// The features that examples have.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct FeatureVocabulary {
    /// The hash of each feature, in ascending order. The lowest bit is set for runs of characters.
    hashes: Vec<u32>,
    /// The inverse document frequency of each feature.
    rarities: Vec<f32>,
    /// The inverse document frequency of unknown features. They count towards the length of a vector, so a text on
    /// another subject gets small margins.
    unknown: f32,
}

/// The words of a text in lower case. `!`, `?` and symbols such as emoji are words, too.
pub fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let chars = text.chars().take(CHARS_MAX).flat_map(char::to_lowercase);
    for one in chars.map(|one| if one == '’' { '\'' } else { one }).chain([' ']) {
        if one.is_alphanumeric() || one == '\'' {
            word.push(one);
            continue;
        }
        let bare: String = word.trim_matches('\'').chars().take(WORD_CHARS_MAX).collect();
        words.extend(Some(bare).filter(|bare| !bare.is_empty()));
        word.clear();
        if matches!(one, '!' | '?') || !(one.is_ascii() || one.is_whitespace()) {
            words.push(one.to_string());
        }
    }
    words
}

/// Returns the hash of each occurring feature, with the index of its word.
pub(super) fn occurrences(words: &[String]) -> Vec<(u32, usize)> {
    let hash = |text: &str, is_run: bool| xxh3_64(text.as_bytes()) as u32 & !1 | u32::from(is_run);
    let mut all = Vec::new();
    for (index, word) in words.iter().enumerate() {
        all.push((hash(word, false), index));
        all.extend(words.get(index + 1).map(|next| (hash(&format!("{word} {next}"), false), index)));
        let padded = format!(" {word} ");
        let starts: Vec<_> = padded.char_indices().map(|(start, _)| start).chain([padded.len()]).collect();
        for length in 3..=5 {
            all.extend(starts.windows(length + 1).map(|run| (hash(&padded[run[0]..run[length]], true), index)));
        }
    }
    all
}

/// Each hash of a text, in ascending order, with how often it occurs.
fn counts(words: &[String]) -> Vec<(u32, usize)> {
    let mut hashes: Vec<_> = occurrences(words).into_iter().map(|(hash, _)| hash).collect();
    hashes.sort_unstable();
    hashes.chunk_by(|one, other| one == other).map(|same| (same[0], same.len())).collect()
}

impl FeatureVocabulary {
    /// Selects the `features_max` features that occur in the most texts.
    pub(super) fn from_texts(texts: &[&[String]], features_max: usize) -> Self {
        let mut all: Vec<_> = texts.iter().flat_map(|words| counts(words)).map(|(hash, _)| hash).collect();
        all.sort_unstable();
        let frequent = all.chunk_by(|one, other| one == other).filter(|same| same.len() >= EXAMPLES_MIN);
        let mut frequent: Vec<_> = frequent.map(|same| (same[0], same.len())).collect();
        frequent.sort_by_key(|(_, texts)| Reverse(*texts));
        frequent.truncate(features_max);
        frequent.sort_unstable();
        let rarity = |with: usize| ((1 + texts.len()) as f32 / (1 + with) as f32).ln() + 1.0;
        let (hashes, rarities) = frequent.into_iter().map(|(hash, with)| (hash, rarity(with))).unzip();
        Self { hashes, rarities, unknown: rarity(1) }
    }

    pub(super) fn len(&self) -> usize {
        self.hashes.len()
    }

    pub(super) fn find(&self, hash: u32) -> Option<u32> {
        self.hashes.binary_search(&hash).ok().map(|index| index as u32)
    }

    /// Returns the TF-IDF vector. Its word features and its character features are each normalised to length 1.
    pub(super) fn vector(&self, words: &[String]) -> SparseVector {
        let mut known = Vec::new();
        let mut squares = [0.0_f32; 2];
        for (hash, count) in counts(words) {
            let feature = self.find(hash);
            let part = hash as usize & 1;
            let rarity = feature.map_or(self.unknown, |feature| self.rarities[feature as usize]);
            let value = (1.0 + (count as f32).ln()) * rarity;
            squares[part] += value * value;
            known.extend(feature.map(|feature| (feature, value, part)));
        }
        known.into_iter().map(|(feature, value, part)| (feature, value / squares[part].sqrt())).collect()
    }
}
