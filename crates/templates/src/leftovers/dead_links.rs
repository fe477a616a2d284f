//! Finds the links and images in HTML or MJML that cannot work in an inbox, which has no address of its own and no
//! files beside the email.

pub(super) const PLACEHOLDER: &str = "is a placeholder: enter the real address, or remove the link or image";
const DEAD_LINK: &str = "leads nowhere from an inbox: enter the whole address, which begins with `https://`";
const DEAD_IMAGE: &str = "cannot be shown in an inbox: upload the image, and enter its address with `https://`";

const IMAGE_ATTRIBUTES: [&str; 3] = ["src", "background", "background-url"];

/// The schemes that no mail program opens. Any other may belong to an app.
const DEAD_SCHEMES: [&str; 6] = ["about", "blob", "cid", "data", "file", "javascript"];

/// Returns each faulty attribute with its byte and its fault. Comments are skipped, except those that Outlook shows.
pub(super) fn find(source: &str) -> Vec<(usize, &str, &'static str)> {
    let has_base = source.contains("base-url=");
    let mut found = Vec::new();
    let mut done = 0;
    for (start, _) in source.match_indices('<') {
        let rest = &source[start..];
        if start < done {
            continue;
        }
        if rest.starts_with("<!--") && !["<!--[if", "<!-->"].iter().any(|open| rest.starts_with(open)) {
            done = rest.find("-->").map_or(source.len(), |length| start + length);
        } else if rest[1..].starts_with(char::is_alphabetic) && !(has_base && rest.starts_with("<mj-navbar-link")) {
            let tag = &rest[..=rest[1..].find(['<', '>']).unwrap_or(rest.len() - 1)];
            found.extend(attributes(tag).map(|(byte, attribute, fault)| (start + byte, attribute, fault)));
        }
    }
    found
}

fn attributes(tag: &str) -> impl Iterator<Item = (usize, &str, &'static str)> {
    tag.match_indices('=').filter_map(|(equals, _)| {
        let name = tag[..equals].trim_end().rsplit(char::is_whitespace).next()?;
        let is_image = IMAGE_ATTRIBUTES.iter().any(|known| name.eq_ignore_ascii_case(known));
        if !is_image && !name.eq_ignore_ascii_case("href") {
            return None;
        }
        let written = tag[equals + 1..].trim_start();
        let (url, length) = match written.chars().next()? {
            quote @ ('"' | '\'') => written[1..].split_once(quote).map(|(url, _)| (url, url.len() + 2))?,
            _ => written.split(char::is_whitespace).next().map(|url| (url, url.len()))?,
        };
        let start = tag[..equals].trim_end().len() - name.len();
        let is_optional = name.starts_with("background") && url.trim().is_empty();
        let fault = fault(url.trim(), is_image).filter(|_| !is_optional)?;
        Some((start, &tag[start..tag.len() - written.len() + length], fault))
    })
}

fn fault(url: &str, is_image: bool) -> Option<&'static str> {
    let is_scheme = |scheme: &&str| scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-".contains(&byte));
    let scheme = url.split_once(':').map(|(scheme, _)| scheme).filter(is_scheme).map(str::to_ascii_lowercase);
    match scheme.as_deref() {
        _ if url.is_empty() || url == "#" => Some(PLACEHOLDER),
        _ if url.starts_with("{{") || url.starts_with("{%") => None,
        Some("https" | "http") => None,
        Some("data") if is_image => None,
        _ if is_image => Some(DEAD_IMAGE),
        Some(scheme) => (scheme.len() < 2 || DEAD_SCHEMES.contains(&scheme)).then_some(DEAD_LINK),
        None => (!url.starts_with('#')).then_some(DEAD_LINK),
    }
}
