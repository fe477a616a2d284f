# SendGrid: https://www.twilio.com/docs/sendgrid/api-reference/mail-send/mail-send
#
# Point the signed Event Webhook at this provider's webhook URL, and set `webhook_secret` to its verification key. To
# receive replies, point Inbound Parse at the same URL, followed by `?password=` and the value of `webhook_password`.
channel: email
needs: [api_key, from]
request:
  post: https://api.sendgrid.com/v3/mail/send
  auth: {bearer: api_key}
  json:
    personalizations:
      - to: [{email: "{{ to }}"}]
        cc: [{$each: extras.cc, email: "{{ entry }}"}]
        bcc: [{$each: extras.bcc, email: "{{ entry }}"}]
        custom_args: {baton: "{{ ref }}"}
    from: {email: "{{ from_address }}", name: "{{ from_name }}"}
    reply_to: {email: "{{ reply_to_address }}"}
    subject: "{{ subject }}"
    content:
      - {$when: text != null, type: text/plain, value: "{{ text }}"}
      - {$when: html != null, type: text/html, value: "{{ html }}"}
    headers:
      List-Unsubscribe: "<{{ unsubscribe_url }}>"
      List-Unsubscribe-Post: "{{ unsubscribe_url == null ? null : 'List-Unsubscribe=One-Click' }}"
      $name: "{{ extras.headers }}"
    attachments:
      - {$each: extras.attachments, filename: "{{ entry.name }}", type: "{{ entry.type }}", content: "{{ entry.base64 }}"}
    tracking_settings:
      click_tracking: {enable: false, enable_text: false}
      open_tracking: {enable: false}
      subscription_tracking: {enable: false}
      ganalytics: {enable: false}
answers:
  - {when: status == 202, accepted: "headers['x-message-id']"}
  - {when: "status == 400 && body.errors[0].field == 'personalizations.0.to.0.email'", address_is_bad: "body.errors[0].message"}
  # An unverified sender fails only this message if it comes from the template. If it is the account's default sender,
  # the provider is paused.
  - when: status == 403 && !from_is_default && (body.errors[0].field == 'from' || body.errors[0].message.contains('Sender Identity'))
    refused: body.errors[0].message
  - {when: "status in [400, 413] && has(body.errors)", refused: "body.errors[0].message"}
  - {when: "status in [401, 403]", our_fault: "body.errors[0].message"}
  - {when: status == 429, throttled: true}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: [sendgrid, password]
  ref: item.baton
  at: item.timestamp
  detail: item.reason
  recipient: item.email
  user_agent: item.useragent
  machine: item.sg_machine_open
  events:
    - {when: "item.event in ['processed', 'deferred']", is: accepted}
    - {when: "item.event == 'delivered'", is: delivered}
    # A temporary failure, a full mailbox or a refusal of this particular email does not mean that the address is
    # invalid.
    - {when: "item.event == 'bounce' && item.status.matches('^(4[.]|5[.]2[.][23]$|5[.][367][.])')", is: undelivered}
    - {when: "item.event == 'bounce' && item.type == 'bounce'", is: bounced}
    - {when: "item.event == 'dropped' && item.reason in ['Bounced Address', 'Invalid']", is: bounced}
    - {when: "item.event in ['bounce', 'dropped']", is: undelivered}
    - {when: "item.event == 'spamreport'", is: complained}
    - {when: "item.event in ['unsubscribe', 'group_unsubscribe']", is: unsubscribed}
    - {when: "item.event == 'open'", is: opened}
    - {when: "item.event == 'click'", is: clicked}
  replies:
    when: has(item.envelope)
    raw: item.email
    from: item.from
    id: item.headers
    subject: item.subject
    text: item.text
    html: item.html
    attachments: item.file_names
    automatic: item.headers
