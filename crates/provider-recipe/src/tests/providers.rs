//! Tests of how the built-in recipes classify responses, and which delivery reports suppress an address.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::send::MessageStatus::{Bounced, Undelivered};
use serde_json::{Value, json};

use crate::ResponseClass::{self, AccountProblem, InvalidAddress, Postponed, Refused, Throttled};
use crate::recipe::AccountKeySpec;
use crate::{HttpRequest, HttpResponse, ProviderAccount, Recipe, ReplyKeyword, WebhookReport, built_in};

fn recipe(name: &str) -> Recipe {
    Recipe::read(name, built_in().into_iter().find(|(known, _)| *known == name).unwrap().1).unwrap()
}

fn account(name: &str) -> ProviderAccount {
    let recipe = recipe(name);
    let needed = recipe.keys.iter().filter(|(_, key)| matches!(key, AccountKeySpec::Required));
    let given: BTreeMap<_, _> = needed.map(|(name, _)| (name.as_str(), "value")).collect();
    ProviderAccount::new(recipe.clone(), &given).unwrap()
}

/// Builds a request with the built-in recipe `name`. `message` may override account settings.
fn request(name: &str, message: &Value) -> HttpRequest {
    account(name).request(&serde_json::from_value(message.clone()).unwrap()).unwrap()
}

/// Classifies a response with the built-in recipe `name`. `message` has the relevant variables, and may override
/// account settings.
fn classify(name: &str, status: u16, body: &Value, message: &Value) -> Option<ResponseClass> {
    let account = account(name);
    let value = |json: Value| serde_json::from_value(json).unwrap();
    let response =
        HttpResponse { status, headers: value(json!({"x-amzn-errortype": body["type"]})), body: value(body.clone()) };
    account.verdict(&response, &serde_json::from_value(message.clone()).unwrap()).map(|verdict| verdict.class)
}

fn parse_webhook(name: &str, body: &Value) -> WebhookReport {
    recipe(name).parse_webhook_unverified(&BTreeMap::new(), body.to_string().as_bytes()).unwrap()
}

#[test]
fn a_sender_that_is_refused_pauses_the_provider_only_if_it_is_the_accounts() {
    let unverified = "Email address is not verified. These failed: Shop <a@shop.example>";
    for (name, status, body) in [
        ("sendgrid", 403, json!({"errors": [{"field": "from", "message": "not verified"}]})),
        ("postmark", 422, json!({"ErrorCode": 400, "Message": "unknown sender"})),
        ("postmark", 422, json!({"ErrorCode": 300, "Message": "not a verified sender signature"})),
        ("resend", 403, json!({"name": "validation_error", "message": "The shop.example domain is not verified."})),
        ("resend", 403, json!({"message": "This API key is not authorized to send emails from shop.example"})),
        ("ses", 400, json!({"type": "MessageRejected", "message": unverified})),
        ("ses", 400, json!({"type": "MailFromDomainNotVerifiedException", "message": "no MX record"})),
        (
            "ses",
            403,
            json!({"type": "AccessDeniedException", "message": "arn:aws:ses:eu-west-1:1:identity/shop.example"}),
        ),
    ] {
        for (is_default, expected) in [(true, AccountProblem), (false, Refused)] {
            let message =
                json!({"to": "ada@example.org", "from_address": "a@shop.example", "from_is_default": is_default});
            assert_eq!(classify(name, status, &body, &message), Some(expected), "{name}: {body}");
        }
    }
    let no_access = json!({"errors": [{"field": null, "message": "access forbidden"}]});
    assert_eq!(classify("sendgrid", 403, &no_access, &json!({"from_is_default": false})), Some(AccountProblem));
}

#[test]
fn error_response_affects_only_its_cause() {
    let device = json!({"error": {"message": "Quota exceeded.", "details": [{"errorCode": "QUOTA_EXCEEDED"}]}});
    let project =
        json!({"error": {"message": "Quota exceeded for quota metric", "details": [{"errorCode": "QUOTA_EXCEEDED"}]}});
    let sandbox = json!({"type": "MessageRejected", "message": "Email address is not verified: ada@shop.example"});
    let message =
        json!({"to": "+15550100", "from": "+15550199", "from_address": "a@shop.example", "from_is_default": true});
    for (name, status, body, expected) in [
        ("whatsapp", 400, json!({"error": {"code": 100, "error_subcode": 33}}), AccountProblem),
        ("whatsapp", 400, json!({"error": {"code": 133_010}}), AccountProblem),
        ("whatsapp", 400, json!({"error": {"code": 100}}), Refused),
        ("twilio", 400, json!({"code": 21_659}), AccountProblem),
        ("twilio", 400, json!({"code": 21_660}), AccountProblem),
        ("twilio", 400, json!({"code": 21_661}), AccountProblem),
        ("twilio", 400, json!({"code": 21_211}), InvalidAddress),
        ("postmark", 422, json!({"ErrorCode": 1235}), AccountProblem),
        ("postmark", 422, json!({"ErrorCode": 412}), Refused),
        ("vonage", 200, json!({"messages": [{"status": "15"}]}), Refused),
        ("ses", 400, sandbox, Refused),
        ("mailgun", 403, json!({"message": "add the address to authorized recipients"}), Refused),
        ("resend", 403, json!({"message": "You can only send testing emails to yourself"}), Refused),
        ("fcm", 429, device, Postponed),
        ("fcm", 429, project, Throttled),
        ("webpush", 429, json!(""), Postponed),
        ("webpush", 406, json!(""), Postponed),
        ("webpush", 503, json!(""), Postponed),
        ("webpush", 404, json!(""), InvalidAddress),
        ("telegram", 400, json!({"description": "Bad Request: chat not found"}), Refused),
        ("slack", 200, json!({"ok": false, "error": "channel_not_found"}), Refused),
        ("slack", 200, json!({"ok": false, "error": "is_archived"}), Refused),
    ] {
        assert_eq!(classify(name, status, &body, &message), Some(expected), "{name}: {status} {body}");
    }
    assert_eq!(classify("twilio", 400, &json!({"code": 21_659}), &json!({"from": "12345"})), Some(Refused));

    assert_eq!(classify("telegram", 429, &json!({}), &json!({"to": "-100"})), Some(Postponed));
}

#[test]
fn temporary_failure_is_not_a_bounce() {
    let sendgrid = |status| json!({"event": "bounce", "type": "bounce", "status": status, "baton": "r"});
    let mailgun = |code| {
        let status = json!({"enhanced-code": code});
        json!({"event-data": {
            "event": "failed",
            "reason": "bounce",
            "delivery-status": status,
            "user-variables": {"baton": "r"},
        }})
    };
    for (name, body, expected) in [
        ("twilio", json!({"MessageStatus": "undelivered", "ErrorCode": "30005"}), Undelivered),
        ("infobip", json!({"results": [{"status": {"groupId": 2}, "error": {"id": 11}}]}), Undelivered),
        ("sendgrid", sendgrid("5.2.2"), Undelivered),
        ("sendgrid", sendgrid("5.7.1"), Undelivered),
        ("sendgrid", sendgrid("5.1.1"), Bounced),
        ("mailgun", mailgun("5.2.2"), Undelivered),
        ("mailgun", mailgun("5.1.1"), Bounced),
    ] {
        assert_eq!(parse_webhook(name, &body).reports[0].status, expected, "{name}: {body}");
    }
}

#[test]
fn email_recipes_mark_automatic_replies() {
    for (value, expected) in [("auto-replied", true), ("no", false)] {
        let pairs = json!([["Auto-Submitted", value]]).to_string();
        for (name, body) in [
            (
                "postmark",
                json!({
                    "FromFull": {"Email": "a@b"},
                    "TextBody": "stop",
                    "Headers": [{"Name": "Auto-Submitted", "Value": value}],
                }),
            ),
            ("mailgun", json!({"sender": "a@b", "from": "a@b", "body-plain": "stop", "message-headers": pairs})),
            (
                "sendgrid",
                json!({
                    "envelope": "{}",
                    "from": "a@b",
                    "text": "stop",
                    "headers": format!("Auto-Submitted: {value}\n"),
                }),
            ),
        ] {
            let reply = parse_webhook(name, &body).replies.remove(0);
            assert_eq!((reply.is_automatic, reply.keyword), (expected, None), "{name}");
        }
    }
}

#[test]
fn an_opt_out_is_found_or_counted_as_lost() {
    let custom = json!({"SmsStatus": "received", "From": "+1555", "Body": "enough", "OptOutType": "STOP"});
    assert_eq!(parse_webhook("twilio", &custom).replies[0].keyword, Some(ReplyKeyword::Stop));
    let by_username = |contact| {
        let contacts = json!([{"user_id": "US.1", "wa_id": "1999"}, contact]);
        let messages = json!([{"from_user_id": "US.2", "id": "1", "text": {"body": "stop"}}]);
        parse_webhook(
            "whatsapp",
            &json!({"entry": [{"changes": [{"value": {"contacts": contacts, "messages": messages}}]}]}),
        )
    };
    assert_eq!(by_username(json!({"user_id": "US.2", "wa_id": "1555"})).replies[0].from.as_str(), "1555");
    assert_eq!(
        by_username(json!({"user_id": "US.2"})),
        WebhookReport { unmatched: vec![crate::UnmatchedReason::NoSender], ..WebhookReport::default() }
    );
}

fn whatsapp(field: &str, item: &Value) -> WebhookReport {
    parse_webhook("whatsapp", &json!({"entry": [{"changes": [{"value": {field: [item]}}]}]}))
}

#[test]
fn a_whatsapp_button_means_what_its_payload_says() {
    for (label, payload, expected) in [
        ("Cancel", "Cancel", None),
        ("Stop", "booking-17-no", None),
        ("No more", "STOP", Some(ReplyKeyword::Stop)),
        ("Stop promotions", "Stop promotions", Some(ReplyKeyword::StopMarketing)),
        ("Aktionen stoppen", "Aktionen stoppen", Some(ReplyKeyword::StopMarketing)),
        ("Resume", "resume_promotions", Some(ReplyKeyword::ResumeMarketing)),
        ("More", "never stop promotions", None),
    ] {
        let button = json!({"from": "1555", "type": "button", "button": {"text": label, "payload": payload}});
        let reply = whatsapp("messages", &button).replies.remove(0);
        assert_eq!((reply.keyword, reply.payload.as_deref(), &*reply.text), (expected, Some(payload), label));
    }
    let preference =
        json!({"wa_id": "1555", "category": "marketing_messages", "value": "stop", "timestamp": 1_731_705_721});
    assert_eq!(whatsapp("user_preferences", &preference).replies[0].keyword, Some(ReplyKeyword::StopMarketing));
}

#[test]
fn captions_and_files_are_read_and_a_reaction_is_only_counted() {
    let read = |kind: &str, content: Value| whatsapp("messages", &json!({"from": "1555", "type": kind, kind: content}));
    for (kind, content, text, file) in [
        ("image", json!({"caption": "A crack"}), "A crack", "image"),
        ("document", json!({"caption": "My bill", "filename": "bill.pdf"}), "My bill", "bill.pdf"),
        ("audio", json!({}), "", "audio"),
        ("location", json!({"latitude": 52.5, "longitude": 13.25}), "52.5, 13.25", "location"),
    ] {
        let reply = read(kind, content).replies.remove(0);
        assert_eq!((&*reply.text, reply.attachments), (text, vec![file.to_owned()]));
    }
    assert_eq!(read("reaction", json!({"emoji": "👍"})).unmatched, [crate::UnmatchedReason::NoRule]);
    let picture = json!({"SmsStatus": "received", "From": "+1555", "Body": "", "MediaContentType0": "image/jpeg"});
    assert_eq!(parse_webhook("twilio", &picture).replies[0].attachments, ["image/jpeg"]);
}

#[test]
fn vendors_give_html_and_raw_emails_as_text() {
    let html = "<div>Cancel order&nbsp;77</div>";
    let raw = format!("From: ada@example.org\r\nContent-Type: text/html\r\n\r\n{html}");
    let by_sns = json!({"notificationType": "Received", "content": BASE64_STANDARD.encode(&raw)}).to_string();
    let sender = json!({"Email": "ada@example.org"});
    for (name, body) in [
        ("postmark", json!({"FromFull": sender, "TextBody": "", "HtmlBody": html})),
        ("postmark", json!({"FromFull": sender, "RawEmail": raw})),
        ("sendgrid", json!({"envelope": "{}", "from": "ada@example.org", "text": "\n", "html": html})),
        ("sendgrid", json!({"envelope": "{}", "email": raw})),
        ("mailgun", json!({"sender": "ada@example.org", "body-mime": raw})),
        ("ses", json!({"Type": "Notification", "Message": by_sns})),
    ] {
        let parsed = parse_webhook(name, &body);
        assert_eq!((&*parsed.replies[0].text, parsed.unmatched), ("Cancel order 77", Vec::new()), "{body}");
    }
}

#[test]
fn push_recipes_pass_on_the_deadline() {
    for (seconds, fcm, web_push) in
        [(Some(900), Some("900s"), "900"), (Some(9_000_000), Some("2419200s"), "86400"), (None, None, "86400")]
    {
        let deadline = seconds.map(|seconds| 1_800_000_000 + seconds);
        let mut message = json!({"to": "a", "body": "b", "device": {"endpoint": "https://push.example"}});
        (message["deadline"], message["seconds_to_deadline"]) = (json!(deadline), json!(seconds));
        let header = |name, header: &str, message: &Value| {
            request(name, message).headers.into_iter().find_map(|(name, value)| (name == header).then_some(value))
        };
        let expiration = deadline.map(|deadline| deadline.to_string());
        assert_eq!(header("apns", "apns-expiration", &message), expiration);
        assert_eq!(header("webpush", "ttl", &message).unwrap(), web_push);
        let sent: Value = serde_json::from_str(&request("fcm", &message).body).unwrap();
        assert_eq!(sent["message"]["android"]["ttl"], json!(fcm));
        assert_eq!(sent["message"]["apns"]["headers"]["apns-expiration"], json!(expiration));
        // A configured value is a string.
        message["ttl_seconds"] = json!("86400");
        assert_eq!(header("webpush", "ttl", &message).unwrap(), web_push);
    }
}

#[test]
fn twilio_is_asked_to_repeat_a_failed_webhook() {
    for (name, urls) in [("twilio", 1), ("twilio-voice", 2)] {
        let mut message = json!({"to": "+15550100", "body": "b", "body_escaped": "b"});
        assert!(!request(name, &message).body.contains("StatusCallback"), "{name}");
        message["callback"] = json!("https://shop.example/providers/twilio/a");
        let body = request(name, &message).body;
        let form: BTreeMap<_, _> = form_urlencoded::parse(body.as_bytes()).collect();
        assert_eq!(form["StatusCallback"], "https://shop.example/providers/twilio/a#rc=3&rp=all");
        assert_eq!(form.values().filter(|value| value.contains("/a#rc=3&")).count(), urls, "{name}");
    }
}

#[test]
fn twilios_late_error_21610_is_an_opt_out_of_the_recipient() {
    for (code, expected) in [("21610", vec![("15550100", Some(ReplyKeyword::Stop), true)]), ("30005", Vec::new())] {
        let report = json!({
            "MessageSid": "SM1", "MessageStatus": "failed", "SmsStatus": "failed", "ErrorCode": code,
            "To": "+15550100", "From": "+15550199",
        });
        let parsed = parse_webhook("twilio", &report);
        let replies = parsed.replies.iter().map(|reply| (reply.from.as_str(), reply.keyword, reply.is_confirmed));
        assert_eq!(replies.collect::<Vec<_>>(), expected);
        assert_eq!((parsed.reports[0].status, parsed.unmatched.len()), (Undelivered, 0));
    }
}
