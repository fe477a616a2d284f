# Twilio Programmable Messaging: https://www.twilio.com/docs/messaging/api/message-resource
#
# Set `token` to the account's auth token. Delivery reports need no setup. To receive replies, set the phone number's
# webhook to this provider's webhook URL followed by `#rc=3&rp=all`. Without that, Twilio does not repeat a request
# after a 5xx, and a STOP can be lost. Twilio neither sends nor signs that part of a URL.
channel: sms
# `from` is a phone number, an alphanumeric sender name, or the id of a messaging service.
needs: [account, token, from]
# A messaging service with an RCS sender tries RCS first. `fallback_from` chooses the sender of the SMS that replaces it.
optional: {fallback_from: null}
request:
  post: "https://api.twilio.com/2010-04-01/Accounts/{{ account }}/Messages.json"
  auth: {basic: [account, token]}
  form:
    To: "{{ to }}"
    From: "{{ from.startsWith('MG') && size(from) == 34 ? null : from }}"
    MessagingServiceSid: "{{ from.startsWith('MG') && size(from) == 34 ? from : null }}"
    FallbackFrom: "{{ from.startsWith('MG') && size(from) == 34 ? fallback_from : null }}"
    # A provider template whose name is a content SID, such as an RCS card, replaces the text.
    ContentSid: "{{ held.name.matches('^HX[0-9a-fA-F]{32}$') ? held.name : null }}"
    ContentVariables: "{{ held.name.matches('^HX[0-9a-fA-F]{32}$') ? held.numbered : null }}"
    Body: "{{ held != null && held.name.matches('^HX[0-9a-fA-F]{32}$') ? null : body }}"
    StatusCallback: "{{ callback }}#rc=3&rp=all"
answers:
  - {when: "status in [200, 201]", accepted: body.sid}
  - {when: "body.code in [21211, 21614]", address_is_bad: body.message}
  - {when: body.code == 21610, opted_out: body.message}
  - {when: "status in [401, 403, 404] || body.code in [20005, 21212, 21603, 21609, 21660, 21661, 21664, 21666, 21667, 21701]", our_fault: body.message}
  # For a short code or a sender name, 21659 may depend on the recipient's country. 21606 may depend on it for any
  # sender, so that error fails only the message.
  - {when: "body.code == 21659 && from.matches('^[+]|^[0-9]{10}')", our_fault: body.message}
  - {when: status == 429 || body.code == 21611, throttled: true}
  - {when: status == 400 && has(body.code), refused: body.message}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: twilio
  detail: "'error ' + body.ErrorCode"
  events:
    - {when: "body.MessageStatus in ['accepted', 'queued', 'sending', 'sent']", is: accepted}
    - {when: "body.MessageStatus == 'delivered'", is: delivered}
    - {when: "body.MessageStatus == 'read'", is: opened}
    # 30005 (unknown handset) is not a bounce, because Twilio also returns it for a phone without signal.
    - {when: "body.ErrorCode in ['21211', '21614']", is: bounced}
    - {when: "body.MessageStatus in ['undelivered', 'failed', 'canceled']", is: undelivered}
  replies:
    # Error 21610 in a report means that the recipient has sent STOP, which Baton has missed. It counts as that reply.
    when: "body.SmsStatus == 'received' || body.ErrorCode == '21610'"
    from: "has(body.ErrorCode) && body.ErrorCode == '21610' ? body.To : body.From"
    id: body.MessageSid
    text: [body.Body, body.ButtonText]
    attachments: "body.filter(name, name.startsWith('MediaContentType')).map(name, body[name])"
    payload: body.ButtonPayload
    keyword: "has(body.ErrorCode) && body.ErrorCode == '21610' ? 'STOP' : body.OptOutType"
    # Twilio replies to its standard English keywords itself, except on short codes.
    confirmed: has(body.OptOutType) || has(body.ErrorCode) && body.ErrorCode == '21610' || size(body.To) > 6 && word in ['stop', 'stopall', 'unsubscribe', 'end', 'quit', 'revoke', 'optout', 'cancel', 'start', 'unstop', 'help', 'info']
  answer: {content_type: text/xml, body: <Response/>}
