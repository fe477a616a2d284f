//! Tests reading secrets from files.

use serde_json::json;

use super::*;

/// Reads the join token from `path`, with a credentials directory whose file `token` contains `bytes`.
fn token(path: &str, bytes: &[u8]) -> Result<String, String> {
    let credentials = tempfile::tempdir().unwrap();
    std::fs::write(credentials.path().join("token"), bytes).unwrap();
    let mut all = RawValue::from_json(&json!({"cluster": {"join_token_file": path}}), &ValueOrigin::Default);
    read(&mut all, Some(credentials.path())).map_err(|error| error.to_string())?;
    let RawData::Text(token) = &all.find("cluster.join_token").unwrap().data else { panic!("no text") };
    Ok(token.clone())
}

#[test]
fn byte_order_marks_and_trailing_newlines_are_stripped() {
    for (saved, secret) in [
        ("0123", "0123"),
        ("s3cret\n", "s3cret"),
        ("\u{feff}s3cret\r\n\r\n", "s3cret"),
        (" \"s3 cret\" \n", " \"s3 cret\" "),
        ("{a=b}\n", "{a=b}"),
    ] {
        assert_eq!(token("token", saved.as_bytes()).unwrap(), secret);
    }
    assert_eq!(token("token", b"\xff\xfes\x003\0\r\0\n\0").unwrap(), "s3", "as PowerShell saves it");
}

#[test]
fn absolute_paths_ignore_the_credentials_directory() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "elsewhere").unwrap();
    assert_eq!(token(file.path().to_str().unwrap(), b"s3cret").unwrap(), "elsewhere");
}

#[test]
fn an_error_names_the_key_and_no_secret() {
    let long = "s3cret".repeat(20_000);
    let table: [(&str, &[u8], &str); 8] = [
        ("token", b"", "is empty"),
        ("token", b" \r\n", "is empty"),
        ("token", b"s3cret\nmore\n", "has several lines"),
        ("token", b"s3cret\xe9", "line 1 is neither UTF-8 nor UTF-16"),
        ("token", long.as_bytes(), "is larger than"),
        ("s3cret", b"", "cannot be read"),
        (".", b"", "cannot be read"),
        ("", b"", "must be the path of a file"),
    ];
    for (path, bytes, expected) in table {
        let error = token(path, bytes).unwrap_err();
        assert!(error.starts_with("cluster.join_token_file ") && error.contains(expected), "{error}");
        assert!(!error.contains("s3cret"), "{error}");
    }
}

#[test]
fn oauth_secrets_are_read_from_files() {
    for (key, secret) in
        [("oauth_client_secret", "s3cret"), ("oauth_refresh_token", "1//s3cret"), ("oauth_service_account", "{\n}")]
    {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), secret).unwrap();
        let relay = json!({"type": "smtp", format!("{key}_file"): file.path().to_str()});
        let mut all = RawValue::from_json(&json!({"delivery": {"providers": {"relay": relay}}}), &ValueOrigin::Default);
        read(&mut all, None).unwrap();
        let value = all.find(&format!("delivery.providers.relay.{key}")).unwrap();
        assert!(matches!(&value.data, RawData::Text(text) if text == secret), "{key}");
    }
}
