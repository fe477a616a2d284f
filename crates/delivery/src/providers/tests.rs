//! Tests of the errors for invalid provider configurations. No file or connection is opened.

use super::*;

#[test]
fn configuration_errors_name_the_provider_key_and_fix() {
    let webhook = "type = 'webhook'\nurl = 'http://127.0.0.1:1/'\nsecret = 'whsec_YQ=='\n";
    let relay = "type = 'smtp'\nhost = 'localhost'\nport = 25\nfrom = 'a@b.example'\n";
    let client = "oauth_token_url = 'https://login.example/token'\noauth_client_id = 'baton'\n";
    let oauth = format!("{relay}{client}oauth_client_secret = 's3cret'\n");
    let table = [
        (format!("{oauth}user = 'a'\nimap_host = 'localhost'"), ""),
        (format!("{oauth}imap_user = 'a'\nimap_host = 'localhost'"), ""),
        (oauth.clone(), "delivery.providers.one.user is missing: OAuth needs"),
        (format!("{relay}{client}user = 'a'"), "delivery.providers.one.oauth_client_secret is missing"),
        (
            format!("{relay}{client}user = 'a'\npassword = 'b'\nimap_host = 'localhost'"),
            "delivery.providers.one.oauth_client_secret is missing",
        ),
        (format!("{oauth}user = 'a'").replace("https://", ""), "delivery.providers.one.oauth_token_url is not a URL"),
        (
            format!("{oauth}user = 'a'\noauth_service_account = 's3cret'"),
            "delivery.providers.one.oauth_service_account conflicts with",
        ),
        (
            format!("{relay}user = 'a'\noauth_service_account = 's3cret'"),
            "delivery.providers.one.oauth_service_account is not a service account key",
        ),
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
        let message = ConfiguredProviders::from_config(&config).err().map_or_default(|error| error.to_string());
        assert!(message.starts_with(expected) && message.is_empty() == expected.is_empty(), "{provider}{message}");
        assert!(!message.contains("s3cret"), "{message}");
    }
}
