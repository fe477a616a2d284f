//! Tests of the errors for invalid provider configurations. No file or connection is opened.

use super::*;

#[test]
fn configuration_errors_name_the_provider_key_and_fix() {
    let webhook = "type = 'webhook'\nurl = 'http://127.0.0.1:1/'\nsecret = 'whsec_YQ=='\n";
    let relay = "type = 'smtp'\nhost = 'localhost'\nport = 25\nfrom = 'a@b.example'\n";
    let table = [
        (webhook.to_owned(), ""),
        (relay.to_owned(), ""),
        ("type = 'file'\npath = '/nowhere/at/all'\n".to_owned(), ""),
        (
            webhook.replace("http://", ""),
            "delivery.providers.one.url is `127.0.0.1:1/`: add a scheme, as in `https://127.0.0.1:1/` or",
        ),
        (
            webhook.replace("http://", "ftp://"),
            "delivery.providers.one.url is `ftp://127.0.0.1:1/`: expected a URL that begins with",
        ),
        (webhook.replace("http://", "ftp://ada:s3cret@"), "delivery.providers.one.url is not a valid URL"),
        (
            webhook.replace("whsec_YQ==", "s3cret!"),
            "delivery.providers.one.secret is not a valid signing secret: expected `whsec_`",
        ),
        (
            "type = 'call'\nhosts = []\nauthorization = \"s3cret\\u0000\"\n".to_owned(),
            "delivery.providers.one.authorization contains",
        ),
        (relay.replace("a@b.example", "Shop"), "delivery.providers.one.from is `Shop`: expected an email address"),
    ];
    for (provider, expected) in table {
        let config: DeliveryConfig = toml::from_str(&format!("[providers.one]\n{provider}")).unwrap();
        let message =
            ConfiguredProviders::from_config(&config).err().map(|error| error.to_string()).unwrap_or_default();
        assert!(message.starts_with(expected) && message.is_empty() == expected.is_empty(), "{provider}{message}");
        assert!(!message.contains("s3cret"), "{message}");
    }
}
