# Infobip SMS, version 3: https://www.infobip.com/docs/api/channels/sms
#
# Set `endpoint` to your account's base URL. Delivery reports need no setup. To receive replies, forward the number to
# this provider's webhook URL, followed by `?password=` and the value of `webhook_password`.
channel: sms
needs: [api_key, from]
request:
  post: https://api.infobip.com/sms/3/messages
  auth: {header: {name: Authorization, prefix: "App ", value: api_key}}
  json:
    messages:
      - sender: "{{ from }}"
        destinations: [{to: "{{ to_digits }}"}]
        content: {text: "{{ body }}"}
        webhooks: {$when: callback != null, delivery: {url: "{{ callback }}"}, contentType: application/json}
    options: {tracking: {shortenUrl: false, trackClicks: false}}
answers:
  - {when: "body.messages[0].status.groupId in [0, 1, 3]", accepted: "body.messages[0].messageId"}
  - {when: "body.messages[0].status.id == 52", address_is_bad: "body.messages[0].status.description"}
  - {when: "body.messages[0].status.id in [10, 14]", opted_out: "body.messages[0].status.description"}
  - {when: "body.messages[0].status.id in [11, 12, 13, 17]", our_fault: "body.messages[0].status.description"}
  - {when: "body.messages[0].status.id == 20", postponed: "body.messages[0].status.description"}
  - {when: "body.messages[0].status.id == 21", retry: "body.messages[0].status.description"}
  - {when: "body.messages[0].status.groupId in [2, 5]", refused: "body.messages[0].status.description"}
  - {when: status == 400 && has(body.errorCode), refused: true}
  - {when: "status in [401, 403]", our_fault: body.description}
  - {when: status == 429, throttled: true}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: [password, callback]
  each: body.results
  at: item.doneAt
  detail: item.error.name
  events:
    - {when: item.status.id == 5, is: delivered}
    - {when: "item.status.groupId in [1, 3]", is: accepted}
    # `error.permanent` is not used, because it is also true for spam and for invalid senders. Error 11 is not a bounce,
    # because a suspended line may be restored.
    - {when: "item.error.id in [1, 352, 568, 629, 3041]", is: bounced}
    - {when: "item.status.groupId in [2, 4, 5]", is: undelivered}
  replies: {each: body.results, when: has(item.receivedAt), from: item.from, id: item.messageId, text: item.text, at: item.receivedAt}
