# Vonage SMS API: https://developer.vonage.com/en/api/sms
#
# In the API settings, choose "SMS API" and point both webhooks at this provider's webhook URL. Either sign them with
# HMAC-SHA256 and set `webhook_secret`, or append `?password=` and the value of `webhook_password` to the URL.
channel: sms
needs: [api_key, api_secret, from]
request:
  post: https://rest.nexmo.com/sms/json
  auth: {basic: [api_key, api_secret]}
  form:
    from: "{{ from }}"
    to: "{{ to_digits }}"
    text: "{{ body }}"
    type: "{{ is_gsm ? 'text' : 'unicode' }}"
    client-ref: "{{ size(ref) <= 100 ? ref : null }}"
# The response has one entry for each part of the SMS, and the HTTP status is 200 even if they failed.
answers:
  - {when: "body.messages.all(part, part.status == '0')", accepted: "body.messages[0]['message-id']"}
  - {when: "body.messages.exists(part, part.status in ['0', '5'])", unknown: true}
  - {when: "body.messages[0].status in ['1', '10']", throttled: true}
  - {when: "body.messages[0].status == '33'", address_is_bad: "body.messages[0]['error-text']"}
  - {when: "body.messages[0].status in ['4', '8', '9', '11', '14', '32']", our_fault: "body.messages[0]['error-text']"}
  # Status 15 (sender not allowed) fails only the message, because it depends on the recipient's country.
  - {when: "body.messages[0].status in ['2', '3', '6', '7', '12', '15', '22', '23', '29']", refused: "body.messages[0]['error-text']"}
  - {when: "status in [401, 403]", our_fault: true}
  - {when: status == 429, throttled: true}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: [vonage, password]
  ref: "body['client-ref']"
  id: body.messageId
  at: "body['message-timestamp']"
  detail: "body.status + ', error ' + body['err-code']"
  events:
    - {when: "body.status in ['accepted', 'buffered', 'unknown']", is: accepted}
    - {when: "body.status == 'delivered'", is: delivered}
    - {when: "body['err-code'] in ['3', '4']", is: bounced}
    - {when: "body.status in ['expired', 'failed', 'rejected']", is: undelivered}
  replies: {when: has(body.text), from: body.msisdn, id: body.messageId, text: body.text, at: "body['message-timestamp']"}
