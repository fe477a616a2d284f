//! JSON with as many values as fit into its bytes.

use baton_testkit::seeded::SimRng;

use crate::pick;

/// A short value that takes much memory for its size.
pub fn value(rng: &mut SimRng) -> String {
    let controls = format!("\"{}\"", "\\u0001".repeat(40));
    let mut value = pick(rng, &["0", "0", "null", "0.5", "\"\"", "\"a\"", "[]", "{}", &controls]).to_owned();
    let wrappers = pick(rng, &[&[("[", "]")][..], &[("{\"\":", "}")], &[("[", ",0]"), ("{\"b\":0,\"a\":", "}")]]);
    for _ in 0..pick(rng, &[0, 0, 1, 1, 3, 25]) {
        let (open, close) = pick(rng, wrappers);
        value = format!("{open}{value}{close}");
    }
    value
}

/// A list of about that many bytes that repeats one item.
pub fn list(item: &str, bytes: usize) -> String {
    format!("[{}{item}]", format!("{item},").repeat(bytes / (item.len() + 1)))
}

/// An object of about that many bytes: one long list, or many fields.
pub fn object(rng: &mut SimRng, bytes: usize) -> String {
    let value = value(rng);
    if !rng.once_in(3) {
        return format!("{{\"a\":{}}}", list(&value, bytes));
    }
    let fields: Vec<_> = (0..bytes / (value.len() + 8)).map(|number| format!("\"{number:x}\":{value}")).collect();
    format!("{{{}}}", fields.join(","))
}
