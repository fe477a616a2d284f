//! Tests that the many spellings of a phone number or an email address give one canonical form, which is the key of the
//! suppression list.

use super::*;

fn sms_destination(raw: &str, traits: &[(&str, &str)], default_country: Option<&str>) -> DestinationAddress {
    let traits = traits.iter().map(|(name, text)| ((*name).to_owned(), Value::from(*text))).collect();
    from_address(ChannelKind::Sms, raw, &traits, default_country).unwrap()
}

#[test]
fn a_number_has_one_canonical_form() {
    for (raw, country, canonical, corrected) in [
        ("+49 151 0000-0001", "", "+4915100000001", None),
        ("0049 (0)151 00000001", "US", "+4915100000001", None),
        ("+49 0151 12345678", "", "+4915112345678", Some("+4915112345678")),
        ("+39 06 6982 1234", "", "+390669821234", None),
        ("+999 0123", "", "+9990123", None),
        ("+1 415 555 0107 ext. 12", "", "+14155550107", Some("+14155550107")),
        ("(415) 555-0132", "us", "+14155550132", Some("+14155550132")),
        ("1-415-555-0132", "US", "+14155550132", Some("+14155550132")),
        ("0151 12345678", "DE", "+4915112345678", Some("+4915112345678")),
        ("07400 123456", "GB", "+447400123456", Some("+447400123456")),
        ("4915112345678", "", "+4915112345678", Some("+4915112345678")),
        ("4915112345678", "DE", "+4915112345678", Some("+4915112345678")),
        ("33612345678", "DE", "+33612345678", Some("+33612345678")),
        ("13122345678", "CN", "+8613122345678", Some("+8613122345678")),
        ("9123456789", "IN", "+919123456789", Some("+919123456789")),
        ("3931234567", "IT", "+393931234567", Some("+393931234567")),
        ("55991234567", "BR", "+5555991234567", Some("+5555991234567")),
        ("47123456", "NO", "+4747123456", Some("+4747123456")),
        ("84951234567", "RU", "+74951234567", Some("+74951234567")),
        ("415 555 0132", "United States", "+14155550132", Some("+14155550132")),
        ("07400 123456", "UK", "+447400123456", Some("+447400123456")),
        ("+52 1 55 1234 5678", "", "+525512345678", None),
        ("+55 31 8888-0001", "", "+5531988880001", None),
        ("+55 31 3888-0001", "", "+553138880001", None),
        ("(202) 555-0123", "", "2025550123", None),
        ("0151 12345678", "US", "015112345678", None),
    ] {
        let actual = sms_destination(raw, &[("country", country)], None);
        assert_eq!((actual.address.text.as_str(), actual.corrected.as_deref()), (canonical, corrected), "{raw}");
    }
}

#[test]
fn a_stated_country_comes_before_the_default_and_a_locale_does_not_count() {
    let check = |traits: &[(&str, &str)], default_country, expected: &str| {
        assert_eq!(sms_destination("9876543210", traits, default_country).address.text, expected, "{traits:?}");
    };
    check(&[("country", "IN")], Some("US"), "+919876543210");
    check(&[("locale", "en-US")], Some("IN"), "+919876543210");
    check(&[("locale", "en-US")], None, "9876543210");
    check(&[("country", "Atlantis")], Some("IN"), "9876543210");
}

#[test]
fn a_reply_matches_a_number_without_a_country_by_its_national_digits() {
    for (stored, sender) in [
        ("(415) 555-0132", "14155550132"),
        ("0151 12345678", "4915112345678"),
        ("06 30 123 4567", "36301234567"),
        ("06 6982 1234", "390669821234"),
    ] {
        let sender_digits = national_digits(&international(ChannelKind::Sms, sender)).unwrap();
        assert!(sms_destination(stored, &[], None).national_digits.contains(&sender_digits), "{stored}");
    }
}

#[test]
fn profiles_are_searched_for_every_usual_spelling() {
    let matches_stored = |sender, stored| {
        spellings(&international(ChannelKind::Whatsapp, sender))
            .contains(&LookupAddress::new(AddressKind::Phone, stored).unwrap())
    };
    assert!(matches_stored("553188880001", "+5531988880001") && matches_stored("5531988880001", "+553188880001"));
    assert!(matches_stored("5215512345678", "+525512345678") && matches_stored("525512345678", "+5215512345678"));
    assert!(matches_stored("14155550132", "(415) 555-0132") && matches_stored("4915112345678", "0151 12345678"));
}

#[test]
fn an_email_address_is_lower_case_with_a_punycode_domain() {
    for raw in [" Zoë@Bücher.Example ", "Zoë <zoë@xn--bcher-kva.example>", "zoë@bücher.example."] {
        let actual = from_address(ChannelKind::Email, raw, &Fields::new(), None).unwrap();
        assert_eq!(actual.address.text, "zoë@xn--bcher-kva.example", "{raw}");
    }
}

#[test]
fn the_example_numbers_of_every_country_are_completed_as_by_libphonenumber() {
    let mut differences = Vec::new();
    let examples: Vec<_> =
        include_str!("../../data/phone-examples.tsv").lines().filter(|line| !line.starts_with('#')).collect();
    assert!(examples.len() > 1_000);
    for line in examples {
        let [country, national, expected] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        for raw in [national, expected] {
            let actual = sms_destination(raw, &[("country", country)], None);
            if actual.corrected.as_deref().unwrap_or(raw) != expected {
                differences.push(format!("{country} {raw}: {:?}, not {expected}", actual.corrected));
            }
        }
    }
    assert_eq!(differences, [""; 0]);
}

#[test]
fn an_argentine_number_is_looked_up_with_and_without_its_nine() {
    assert!(
        sms_destination("11 5555-0101", &[("country", "AR")], None).other_digits.contains(&"5491155550101".to_owned())
    );
    assert!(sms_destination("+5491155550101", &[], None).other_digits.contains(&"541155550101".to_owned()));
}
