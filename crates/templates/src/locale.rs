//! How a language writes dates, numbers and money, from the locale data of the GNU C Library.

use baton_model::language::Language;
use pure_rust_locales::{Locale, locale_match};

/// The locale of a language without a region, unless its country has the same code, as with `de_DE`.
#[rustfmt::skip]
const MAIN_LOCALES: [&str; 54] = [
    "af_ZA", "am_ET", "ar_EG", "be_BY", "bn_BD", "bs_BA", "ca_ES", "cs_CZ", "cy_GB", "da_DK", "el_GR", "et_EE", "eu_ES",
    "fa_IR", "fil_PH", "ga_IE", "gl_ES", "gu_IN", "ha_NG", "he_IL", "hi_IN", "hy_AM", "ja_JP", "ka_GE", "kk_KZ",
    "km_KH", "kn_IN", "ko_KR", "ky_KG", "lb_LU", "lo_LA", "ml_IN", "mr_IN", "ms_MY", "my_MM", "nb_NO", "ne_NP", "nn_NO",
    "pa_IN", "si_LK", "sl_SI", "sq_AL", "sr_RS", "sv_SE", "sw_KE", "ta_IN", "te_IN", "tl_PH", "uk_UA", "ur_PK", "vi_VN",
    "yo_NG", "zh_CN", "zu_ZA",
];

/// The conventions of a message's language.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MessageLocale {
    /// `None` for English without a region, and for languages without data.
    known: Option<Locale>,
}

/// The characters and the group sizes with which a number is written.
pub(crate) struct NumberStyle {
    point: &'static str,
    separator: &'static str,
    /// From the right. The last size repeats, and one below 1 ends the grouping.
    groups: &'static [i64],
}

/// Combines the language of a message's text with the recipient's region, if they speak that language.
pub(crate) fn message_language(text: &str, recipient: &Language) -> String {
    let speaks_it = recipient.nearest(|it| it.to_string() == text).is_some();
    if speaks_it { recipient.to_string() } else { text.to_owned() }
}

impl MessageLocale {
    /// Finds the locale of a normalised language tag.
    pub(crate) fn new(tag: &str) -> Self {
        let find = |name: &str| Locale::try_from(name).ok();
        let subtags: Vec<_> = tag.split('-').collect();
        let known = match subtags[..] {
            ["no", ..] => Some(Locale::nb_NO),
            ["sr", "Latn", ..] => Some(Locale::sr_RS_latin),
            ["zh", "Hant"] => Some(Locale::zh_TW),
            _ => {
                let language = subtags[0];
                let regional = subtags[1..].iter().find_map(|region| find(&format!("{language}_{region}")));
                let main = || find(MAIN_LOCALES.iter().find(|name| name.split('_').next() == Some(language))?);
                regional.or_else(main).or_else(|| find(&format!("{language}_{}", language.to_ascii_uppercase())))
            }
        };
        Self { known }
    }

    /// The weekdays, from Sunday on.
    pub(crate) fn weekdays(self, is_short: bool) -> &'static [&'static str] {
        if is_short { locale_match!(self.data() => LC_TIME::ABDAY) } else { locale_match!(self.data() => LC_TIME::DAY) }
    }

    pub(crate) fn short_months(self) -> &'static [&'static str] {
        locale_match!(self.data() => LC_TIME::ABMON)
    }

    /// The months. Some languages inflect them beside the day's number.
    pub(crate) fn months(self, has_day: bool) -> &'static [&'static str] {
        let standalone: Option<&[&str]> = locale_match!(self.data() => LC_TIME::ALT_MON);
        standalone.filter(|_| !has_day).unwrap_or(locale_match!(self.data() => LC_TIME::MON))
    }

    /// The words for the times before and after noon. They are empty in languages without a 12-hour clock.
    pub(crate) fn half_days(self) -> &'static [&'static str] {
        locale_match!(self.data() => LC_TIME::AM_PM)
    }

    /// The format of a short date, in the Gregorian calendar and with Latin digits. Without a region, readers could
    /// mistake the month for the day, so it is written as a word.
    pub(crate) fn date_format(self) -> String {
        let format = self.known.map_or("%-d %b %Y", |known| locale_match!(known => LC_TIME::D_FMT));
        format.replace("%O", "%").replace("%E", "%").replace("%C", "").replace("%y", "%Y")
    }

    /// The format of a time of day, without seconds.
    pub(crate) fn time_format(self) -> &'static str {
        let format: &str = locale_match!(self.data() => LC_TIME::T_FMT);
        if format.contains("%I") || format.contains("%l") { "%-I:%M %p" } else { "%H:%M" }
    }

    pub(crate) fn number_style(self) -> NumberStyle {
        NumberStyle {
            point: locale_match!(self.data() => LC_NUMERIC::DECIMAL_POINT),
            separator: locale_match!(self.data() => LC_NUMERIC::THOUSANDS_SEP),
            groups: locale_match!(self.data() => LC_NUMERIC::GROUPING),
        }
    }

    pub(crate) fn money_style(self) -> NumberStyle {
        NumberStyle {
            point: locale_match!(self.data() => LC_MONETARY::MON_DECIMAL_POINT),
            separator: locale_match!(self.data() => LC_MONETARY::MON_THOUSANDS_SEP),
            groups: locale_match!(self.data() => LC_MONETARY::MON_GROUPING),
        }
    }

    /// The code and the symbol of the region's own currency.
    pub(crate) fn currency(self) -> (&'static str, &'static str) {
        let code: &str = locale_match!(self.data() => LC_MONETARY::INT_CURR_SYMBOL);
        (code.trim(), locale_match!(self.data() => LC_MONETARY::CURRENCY_SYMBOL))
    }

    /// Puts a currency's symbol or code beside an amount.
    pub(crate) fn with_symbol(self, amount: &str, symbol: &str) -> String {
        let is_spaced = locale_match!(self.data() => LC_MONETARY::P_SEP_BY_SPACE) > 0;
        let space = if is_spaced || symbol.bytes().all(|byte| byte.is_ascii_alphanumeric()) { " " } else { "" };
        if locale_match!(self.data() => LC_MONETARY::P_CS_PRECEDES) == 0 {
            format!("{amount}{space}{symbol}")
        } else {
            format!("{symbol}{space}{amount}")
        }
    }

    fn data(self) -> Locale {
        self.known.unwrap_or(Locale::en_GB)
    }
}

impl NumberStyle {
    /// Joins the digits before and after the decimal point.
    pub(crate) fn write(&self, mut whole: &str, fraction: &str) -> String {
        let mut groups = Vec::new();
        for size in self.groups.iter().chain(self.groups.last().into_iter().cycle()) {
            let Some(size) = usize::try_from(*size).ok().filter(|size| (1..whole.len()).contains(size)) else { break };
            let (rest, group) = whole.split_at(whole.len() - size);
            groups.push(group);
            whole = rest;
        }
        groups.push(whole);
        groups.reverse();
        // A no-break space is not in the GSM alphabet, and could triple the price of an SMS.
        let separator = self.separator.replace(char::is_whitespace, " ");
        let point = if fraction.is_empty() { "" } else { self.point };
        format!("{}{point}{fraction}", groups.join(&separator))
    }
}
