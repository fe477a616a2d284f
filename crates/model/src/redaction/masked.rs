//! Masks personal data in `Debug` output.

use std::fmt;

use xxhash_rust::xxh3::xxh3_64;

/// Prints 16 bits of a hash, such as `#a3f1`: enough to see that two values differ, and too few to single a person out.
pub struct Masked<T>(pub T);

impl<T: AsRef<[u8]>> fmt::Debug for Masked<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{:04x}", xxh3_64(self.0.as_ref()) >> 48)
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use crate::profile::{Device, Profile};
    use crate::text_id::{CorrelationKey, CustomerId, MessageId, TicketId};
    use crate::value::Value;

    #[test]
    fn debug_hides_personal_data_but_distinguishes_values() {
        let text = "Lovelace";
        let mut profile = Profile::default();
        profile.traits.insert("names".to_owned(), Value::List(vec![Value::from(text)]));
        profile.traits.insert("phone".to_owned(), Value::Int(1_701_234_567));
        profile.devices.insert(text.to_owned(), Device { kind: "ios".to_owned(), seen_at: Timestamp::UNIX_EPOCH });
        let ids = (CustomerId::new(text), MessageId::new(text), TicketId::new(text), CorrelationKey::new(text));
        let printed = format!("{profile:?} {ids:?}");
        assert!(!printed.contains(text) && !printed.contains("1701234567"), "{printed}");
        assert_ne!(format!("{:?}", Value::from("Ada")), format!("{:?}", Value::from("Bo")));
    }
}
