//! Currencies beside numbers: signs, codes of ISO 4217, and the dashes for no cents.

/// Currency abbreviations that are neither symbols nor ISO codes. Longer ones come first.
const WORDS: [&str; 28] = [
    "CA$", "AU$", "NZ$", "HK$", "US$", "SFr.", "SFr", "R$", "A$", "C$", "S$", "kr.", "kr", "zł", "Kč", "Ft", "lei",
    "Fr.", "Fr", "Rs.", "Rs", "RM", "Rp", "руб.", "руб", "лв.", "лв", "TL",
];

/// Unicode currency symbols, except for cents.
const SIGNS: [char; 18] = ['$', '€', '£', '¥', '¤', '₹', '₽', '₺', '₩', '₪', '₫', '฿', '₴', '₦', '₱', '₡', '₸', '₾'];

/// The ISO 4217 codes of ordinary currencies.
const CODES: &str = "AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BHD BIF BMD BND BOB BRL BSD BTN BWP \
    BYN BZD CAD CDF CHF CLP CNY COP CRC CUP CVE CZK DJF DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GNF \
    GTQ GYD HKD HNL HRK HTG HUF IDR ILS INR IQD IRR ISK JMD JOD JPY KES KGS KHR KMF KPW KRW KWD KYD KZT LAK LBP LKR \
    LRD LSL LYD MAD MDL MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MYR MZN NAD NGN NIO NOK NPR NZD OMR PAB PEN PGK PHP \
    PKR PLN PYG QAR RON RSD RUB RWF SAR SBD SCR SDG SEK SGD SHP SLE SOS SRD SSP STN SVC SYP SZL THB TJS TMT TND TOP \
    TRY TTD TWD TZS UAH UGX USD UYU UZS VED VES VND VUV WST XAF XCD XOF XPF YER ZAR ZMW ZWG";

/// `12,-` and `12.--` are 12.
pub(super) fn without_empty_fraction(text: &str) -> &str {
    let endings = [",--", ".--", ",-", ".-", ",–", ".–", ",—", ".—"];
    endings.iter().find_map(|ending| text.strip_suffix(ending)).unwrap_or(text)
}

/// The signs and abbreviations that stand for one currency only.
#[rustfmt::skip]
const MEANINGS: [(&str, &str); 14] = [
    ("€", "EUR"), ("£", "GBP"), ("₹", "INR"), ("₩", "KRW"), ("₪", "ILS"), ("₺", "TRY"), ("₴", "UAH"), ("Kč", "CZK"),
    ("zł", "PLN"), ("Ft", "HUF"), ("R$", "BRL"), ("US$", "USD"), ("CA$", "CAD"), ("AU$", "AUD"),
];

/// Returns the currency before or after an amount. It is an ISO code, unless several currencies have its sign, as `$`.
pub(crate) fn currency(text: &str) -> Option<String> {
    let text = text.trim();
    let amount = without_currency(text);
    let written = text.strip_prefix(amount).or_else(|| text.strip_suffix(amount)).filter(|it| !it.is_empty())?;
    let meaning = MEANINGS.into_iter().find(|(sign, _)| *sign == written).map(|(_, code)| code);
    let code = meaning.or_else(|| CODES.split_ascii_whitespace().find(|code| code.eq_ignore_ascii_case(written)));
    Some(code.unwrap_or(written).to_owned())
}

/// The text without a currency at its beginning or end.
pub(super) fn without_currency(text: &str) -> &str {
    let is_digit = |one: &u8| one.is_ascii_digit();
    if text.as_bytes().first().is_some_and(is_digit) && text.as_bytes().last().is_some_and(is_digit) {
        return text;
    }
    if let Some(rest) = text.strip_prefix(SIGNS).or_else(|| text.strip_suffix(SIGNS)) {
        return rest;
    }
    if let Some(rest) = WORDS.iter().find_map(|word| text.strip_prefix(word).or_else(|| text.strip_suffix(word))) {
        return rest;
    }
    let is_code = |word: &str| {
        word.bytes().all(|one| one.is_ascii_alphabetic())
            && CODES.split_ascii_whitespace().any(|code| code.eq_ignore_ascii_case(word))
    };
    if let Some((_, rest)) = text.split_at_checked(3).filter(|(code, _)| is_code(code)) {
        return rest;
    }
    let end = text.len().saturating_sub(3);
    text.split_at_checked(end).filter(|(_, code)| is_code(code)).map_or(text, |(rest, _)| rest)
}
