//! The encoding of an SMS (3GPP TS 23.038, section 6.2.1), and the number of parts into which it is split.

/// The GSM alphabet, apart from visible ASCII characters.
const GSM_BEYOND_ASCII: &str = "£¥èéùìòÇØøÅåΔΦΓΛΩΠΨΣΘΞÆæßÉ¤¡ÄÖÑÜ§¿äöñüà€ \n\r";

/// The characters of the GSM alphabet that need an escape code, and so count twice.
const GSM_ESCAPED: &str = "^{}\\[]~|€";

/// Returns whether the GSM alphabet has the character. A single other one makes the whole text UCS-2.
pub fn is_gsm(character: char) -> bool {
    (character.is_ascii_graphic() && character != '`') || GSM_BEYOND_ASCII.contains(character)
}

/// Returns the number of parts. Each part of a split text loses room to a header, and no character is divided between
/// two parts.
pub fn parts(text: &str) -> u32 {
    let is_gsm = text.chars().all(is_gsm);
    let (single_max, part_max) = if is_gsm { (160, 153) } else { (70, 67) };
    let units = |it: char| if is_gsm { 1 + usize::from(GSM_ESCAPED.contains(it)) } else { it.len_utf16() };
    if text.chars().map(units).sum::<usize>() <= single_max {
        return 1;
    }
    let add = |(parts, used), units| if used + units > part_max { (parts + 1, units) } else { (parts, used + units) };
    text.chars().map(units).fold((1, 0), add).0
}

#[cfg(test)]
mod tests {
    #[test]
    fn parts_depend_on_the_encoding_and_keep_characters_whole() {
        // The most repetitions that fit into one part, and into two.
        for (character, one, two) in [("ä", 160, 306), ("€", 80, 152), ("’", 70, 134), ("🙂", 35, 66)] {
            let parts = [one, one + 1, two, two + 1].map(|count| super::parts(&character.repeat(count)));
            assert_eq!(parts, [1, 2, 2, 3], "{character}");
        }
    }
}
