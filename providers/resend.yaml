# Resend: https://resend.com/docs/api-reference/emails/send-email
#
# Create a webhook that points at this provider's webhook URL, and set `webhook_secret` to its signing secret. The
# text of a reply has to be fetched, which needs an API key with full access.
channel: email
needs: [api_key, from]
idempotent: 24h
own_tracking: opens and clicks are tracked if tracking is enabled in the domain's settings
request:
  post: https://api.resend.com/emails
  auth: {bearer: api_key}
  headers: {Idempotency-Key: "{{ id }}"}
  json:
    from: "{{ from }}"
    to: ["{{ to }}"]
    cc: "{{ extras.cc }}"
    bcc: "{{ extras.bcc }}"
    reply_to: "{{ reply_to }}"
    subject: "{{ subject }}"
    text: "{{ text }}"
    html: "{{ html }}"
    headers:
      List-Unsubscribe: "<{{ unsubscribe_url }}>"
      List-Unsubscribe-Post: "{{ unsubscribe_url == null ? null : 'List-Unsubscribe=One-Click' }}"
      $name: "{{ extras.headers }}"
    attachments:
      - {$each: extras.attachments, filename: "{{ entry.name }}", content_type: "{{ entry.content_type }}", content: "{{ entry.base64 }}"}
    tags:
      - {$when: size(ref_parts) > 0, name: baton, value: "{{ ref_parts[0] }}"}
      - {$when: size(ref_parts) > 1, name: baton2, value: "{{ ref_parts[1] }}"}
      - {$when: size(ref_parts) > 2, name: baton3, value: "{{ ref_parts[2] }}"}
      - {$when: size(ref_parts) > 3, name: baton4, value: "{{ ref_parts[3] }}"}
      - {$when: size(ref_parts) > 4, name: baton5, value: "{{ ref_parts[4] }}"}
answers:
  - {when: status == 200, accepted: body.id}
  # An earlier attempt with this idempotency key was accepted, and the customer's profile has changed since.
  - {when: "body.name == 'invalid_idempotent_request'", accepted: true}
  - {when: "body.name == 'concurrent_idempotent_requests'", unknown: body.message}
  - {when: "body.message.startsWith('Invalid `to` field')", address_is_bad: body.message}
  - {when: "!from_is_default && body.message.matches('domain is not verified|not authorized to send emails from')", refused: body.message}
  - {when: "body.message.contains('only send testing emails')", refused: body.message}
  - {when: "status in [401, 403] || body.name in ['daily_quota_exceeded', 'monthly_quota_exceeded']", our_fault: body.message}
  - {when: "body.message.contains('API key')", our_fault: body.message}
  - {when: "status in [400, 422] && has(body.name)", refused: body.message}
  - {when: status == 429, throttled: true}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: svix
  ref: [item.data.tags.baton, item.data.tags.baton2, item.data.tags.baton3, item.data.tags.baton4, item.data.tags.baton5]
  at: item.created_at
  detail: item.data.bounce.message
  # `to` has the recipients whom an event concerns. If it has several, the one who bounced is not known.
  recipient: "size(item.data.to) == 1 ? item.data.to[0] : null"
  user_agent: item.data.click.userAgent
  events:
    - {when: "item.type in ['email.sent', 'email.delivery_delayed']", is: accepted}
    - {when: "item.type == 'email.delivered'", is: delivered}
    - {when: "item.data.bounce.type == 'Permanent'", is: bounced}
    - {when: "item.type in ['email.bounced', 'email.failed', 'email.suppressed']", is: undelivered}
    - {when: "item.type == 'email.complained'", is: complained}
    - {when: "item.type == 'email.opened'", is: opened}
    - {when: "item.type == 'email.clicked'", is: clicked}
  replies:
    when: "item.type == 'email.received'"
    from: item.data.from
    id: item.data.email_id
    email_id: item.data.message_id
    subject: item.data.subject
    at: item.created_at
    fetch: "https://api.resend.com/emails/receiving/{{ item.data.email_id }}?html_format=cid"
    text: item.text
    html: item.html
    attachments: item.attachments.map(file, file.filename)
    automatic: item.headers
