# Twilio Programmable Voice: https://www.twilio.com/docs/voice/api/call-resource
#
# Set `token` to the account's auth token, and `from` to one of its phone numbers. The call speaks the text. If
# `public.url` is set, Twilio reports whether the call was answered, and a key that the customer presses is a reply.
channel: voice
needs: [account, token, from]
optional: {language: en-US, voice: Polly.Joanna}
request:
  post: "https://api.twilio.com/2010-04-01/Accounts/{{ account }}/Calls.json"
  auth: {basic: [account, token]}
  form:
    To: "{{ to }}"
    From: "{{ from }}"
    Twiml: >-
      <Response>{{ callback != null ? '<Gather numDigits="1" finishOnKey="" action="' + callback + '#rc=3&amp;rp=all">' : '' }}<Say
      language="{{ language }}" voice="{{ voice }}">{{ body_escaped }}</Say>{{ callback != null ? '</Gather>' : ''
      }}</Response>
    # The fragment makes Twilio repeat a request after a 5xx. Twilio neither sends nor signs it.
    StatusCallback: "{{ callback }}#rc=3&rp=all"
answers:
  - {when: "status in [200, 201]", accepted: body.sid}
  - {when: "status in [401, 403, 404] || body.code in [10005, 20005, 21210, 21212, 21213]", our_fault: body.message}
  # 10004 means that the account has too many calls at once.
  - {when: status == 429 || body.code == 10004, throttled: true}
  - {when: status == 400 && has(body.code), refused: body.message}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: twilio
  detail: body.CallStatus
  events:
    - {when: "body.CallStatus in ['in-progress', 'completed']", is: delivered}
    - {when: "body.CallStatus in ['busy', 'no-answer', 'failed', 'canceled']", is: undelivered}
  replies: {when: size(body.Digits) > 0, from: body.To, id: body.CallSid, text: body.Digits}
  # Ends the call after a key press.
  answer: {content_type: text/xml, body: <Response/>}
