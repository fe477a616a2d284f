# Mailgun: https://documentation.mailgun.com/docs/mailgun/api-reference/send/mailgun/messages
#
# For the EU region, set `endpoint = "https://api.eu.mailgun.net"`. Point Mailgun's webhooks, and a route that forwards
# replies, at this provider's webhook URL. Set `webhook_secret` to the webhook signing key.
channel: email
needs: [domain, api_key, from]
optional: {user: api}
request:
  post: "https://api.mailgun.net/v3/{{ domain }}/messages"
  auth: {basic: [user, api_key]}
  files: attachment
  form:
    from: "{{ from }}"
    to: "{{ to }}"
    cc: "{{ extras.cc }}"
    bcc: "{{ extras.bcc }}"
    subject: "{{ subject }}"
    text: "{{ text }}"
    html: "{{ html }}"
    h:Reply-To: "{{ reply_to }}"
    h:List-Unsubscribe: "<{{ unsubscribe_url }}>"
    h:List-Unsubscribe-Post: "{{ unsubscribe_url == null ? null : 'List-Unsubscribe=One-Click' }}"
    h:$name: "{{ extras.headers }}"
    v:baton: "{{ ref }}"
    o:tracking: "no"
    o:tracking-clicks: "no"
    o:tracking-opens: "no"
answers:
  - {when: status == 200, accepted: body.id}
  - when: status == 400 && body.message.contains('is not a valid address') && (body.message.startsWith('to ') || body.message.startsWith("'to' "))
    address_is_bad: body.message
  - {when: status == 413 || status == 400 && has(body.message), refused: body.message}
  # Sandbox domains and free accounts can only send to authorised recipients.
  - {when: "body.message.contains('authorized recipients')", refused: body.message}
  - {when: "status in [401, 402, 403, 404]", our_fault: body.message}
  - {when: status == 429, throttled: true}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: mailgun
  each: body.event-data
  ref: "item['user-variables'].baton"
  at: item.timestamp
  detail: "item['delivery-status'].message"
  recipient: item.recipient
  user_agent: "item['client-info']['user-agent']"
  machine: "item['client-info'].bot in ['apple', 'generic']"
  events:
    - {when: "item.event == 'accepted' || item.severity == 'temporary'", is: accepted}
    - {when: "item.event == 'delivered'", is: delivered}
    # Mailgun also reports a failure as `permanent` when it stops retrying or a filter refuses the email, so the
    # severity alone does not mean that the address is invalid.
    - when: item.event == 'failed' && item['delivery-status']['enhanced-code'].matches('^(4[.]|5[.]2[.][23]$|5[.][367][.])')
      is: undelivered
    - {when: "item.event == 'failed' && item.reason in ['bounce', 'suppress-bounce']", is: bounced}
    - {when: "item.event == 'failed' && item['delivery-status']['enhanced-code'] in ['5.1.1', '5.1.2', '5.1.3', '5.1.6', '5.1.10']", is: bounced}
    - {when: "item.event in ['failed', 'rejected']", is: undelivered}
    - {when: "item.event == 'complained'", is: complained}
    - {when: "item.event == 'unsubscribed'", is: unsubscribed}
    - {when: "item.event == 'opened'", is: opened}
    - {when: "item.event == 'clicked'", is: clicked}
  replies:
    when: has(item.sender)
    from: item.from
    id: item['message-headers']
    subject: item.subject
    raw: item['body-mime']
    text: ["item['stripped-text']", "item['body-plain']"]
    html: item['body-html']
    attachments: item.file_names
    automatic: item['message-headers']
