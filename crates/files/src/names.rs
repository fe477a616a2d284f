//! What the name of a column or a field says about its values.

/// The digits under a name with one of these parts are a phone number.
pub(crate) const PHONE_PARTS: [&str; 7] = ["phone", "mobil", "cell", "telef", "handy", "msisdn", "whatsapp"];

/// The digits under a name with one of these words are no quantity.
#[rustfmt::skip]
const CODE_WORDS: [&str; 24] = [
    "id", "ids", "uid", "no", "nr", "number", "ref", "reference", "sku", "tel", "fax", "sms", "plz", "cp", "cap", "name",
    "version", "title", "ean", "gtin", "isbn", "upc", "mpn", "handle",
];

/// Nor are those under a name with one of these parts.
const CODE_PARTS: [&str; 7] = ["zip", "postal", "postleit", "code", "nummer", "address", "userid"];

/// Nor are those under exactly these names.
const CODE_NAMES: [&str; 7] = ["order", "invoice", "coupon", "product", "item", "variant", "key"];

/// Whether digits under this name identify something, and so are text.
pub(crate) fn is_code_name(name: &str) -> bool {
    let folded = fold(name);
    let is_count = folded.starts_with("numberof") || folded.starts_with("noof") || folded.contains("cancel");
    !is_count
        && (CODE_NAMES.contains(&folded.as_str())
            || words(name).iter().any(|word| CODE_WORDS.contains(&word.as_str()))
            || CODE_PARTS.iter().chain(&PHONE_PARTS).any(|part| folded.contains(part)))
}

/// Whether a field holds ids or phone numbers: `id`, `order_id`, `userId`, `phone`.
pub(crate) fn is_id_field(name: &str) -> bool {
    // Not `PAID`.
    let has_suffix = name.strip_suffix("ID").is_some_and(|stem| !stem.ends_with(char::is_uppercase));
    let ending = name.get(name.len().saturating_sub(3)..).unwrap_or_default();
    ["id", "userid", "phone"].iter().any(|known| name.eq_ignore_ascii_case(known))
        || ending.eq_ignore_ascii_case("_id")
        || name.ends_with("Id")
        || has_suffix
}

/// Whether the numbers of a field may name their currency, as the prices of a product feed do.
pub(crate) fn is_amount_name(field: &str) -> bool {
    field.ends_with("price")
}

/// Whether a field says how many of a product there are.
pub(crate) fn is_quantity_name(field: &str) -> bool {
    words(field).iter().any(|word| ["stock", "quantity", "qty", "inventory"].contains(&word.as_str()))
}

/// Whether the dates under this name need no year.
pub(crate) fn is_birthday_name(name: &str) -> bool {
    fold(name).contains("birth")
}

/// The field that is named like a column: `Unit Price` is `unit_price`.
pub(crate) fn field_for(column: &str) -> String {
    let words = column.split(|sign: char| !sign.is_alphanumeric()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("_").to_lowercase()
}

/// The letters and digits of a text, in lower case.
pub(crate) fn fold(text: &str) -> String {
    text.chars().filter(|sign| sign.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// The words of a name in lower case, also of `hasOptedIn`.
pub(crate) fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for sign in name.replace("WhatsApp", "Whatsapp").chars() {
        if sign.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if sign.is_alphanumeric() { sign } else { ' ' });
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}
