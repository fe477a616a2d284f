# Postmark: https://postmarkapp.com/developer/api/email-api
#
# Point Postmark's webhooks, including the inbound webhook, at this provider's webhook URL, with `webhook_password` as
# the password: `https://baton:PASSWORD@…`.
channel: email
needs: [token, from]
optional: {stream: outbound, marketing_stream: broadcast}
own_tracking: a server with open tracking tracks every email, and a broadcast stream adds its own unsubscribe link
request:
  post: https://api.postmarkapp.com/email
  auth: {header: {name: X-Postmark-Server-Token, value: token}}
  headers: {Accept: application/json}
  json:
    From: "{{ from }}"
    To: "{{ to }}"
    Cc: "{{ extras.cc_line }}"
    Bcc: "{{ extras.bcc_line }}"
    ReplyTo: "{{ reply_to }}"
    Subject: "{{ subject }}"
    TextBody: "{{ text }}"
    HtmlBody: "{{ html }}"
    MessageStream: "{{ category == 'marketing' ? marketing_stream : stream }}"
    Headers:
      - {$when: unsubscribe_url != null, Name: List-Unsubscribe, Value: "<{{ unsubscribe_url }}>"}
      - {$when: unsubscribe_url != null, Name: List-Unsubscribe-Post, Value: List-Unsubscribe=One-Click}
      - {$each: extras.headers, Name: "{{ entry.name }}", Value: "{{ entry.value }}"}
    Attachments:
      - {$each: extras.attachments, Name: "{{ entry.name }}", ContentType: "{{ entry.content_type }}", Content: "{{ entry.base64 }}"}
    Metadata:
      baton: "{{ ref_parts[0] }}"
      baton2: "{{ ref_parts[1] }}"
      baton3: "{{ ref_parts[2] }}"
      baton4: "{{ ref_parts[3] }}"
      baton5: "{{ ref_parts[4] }}"
    TrackOpens: false
    TrackLinks: None
answers:
  # An email with copies succeeds if any recipient is active, and the response lists the others.
  - when: status == 200 && [to + ',', to + '. ', to_lowercase + ',', to_lowercase + '. '].exists(one, (body.Message + '. ').contains(' ' + one))
    opted_out: body.Message
  - {when: status == 200, accepted: body.MessageID}
  - {when: "body.ErrorCode == 300 && body.Message.contains(\"'To'\")", address_is_bad: body.Message}
  # 406 is an inactive recipient, who has bounced, complained, or unsubscribed from this stream only.
  - {when: body.ErrorCode == 406, opted_out: body.Message}
  # 1235 and 1236 mean that the stream does not exist or cannot send. 412 (the account may only send to its own domain)
  # is not listed, because it depends on the recipient.
  - {when: "status == 401 || body.ErrorCode in [10, 405, 413, 1235, 1236]", our_fault: body.Message}
  - when: from_is_default && (body.ErrorCode in [400, 401] || body.ErrorCode == 300 && body.Message.contains('sender signature'))
    our_fault: body.Message
  - {when: body.ErrorCode == 100, retry: body.Message}
  - {when: status == 413 || status == 422 && has(body.ErrorCode), refused: body.Message}
  - {when: status == 429, throttled: true}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: password
  ref: [item.Metadata.baton, item.Metadata.baton2, item.Metadata.baton3, item.Metadata.baton4, item.Metadata.baton5]
  at: item.BouncedAt
  detail: item.Details
  recipient: [item.Email, item.Recipient]
  user_agent: item.UserAgent
  events:
    - {when: "item.RecordType == 'Delivery'", is: delivered, at: item.DeliveredAt}
    - {when: "item.RecordType == 'SpamComplaint'", is: complained}
    - {when: "item.Type in ['HardBounce', 'BadEmailAddress']", is: bounced}
    - {when: "item.Type in ['SoftBounce', 'DnsError', 'SpamNotification', 'Blocked', 'DMARCPolicy', 'ManuallyDeactivated']", is: undelivered}
    - {when: "item.SuppressSending && item.SuppressionReason == 'ManualSuppression'", is: unsubscribed, at: item.ChangedAt}
    - {when: "item.RecordType == 'Open'", is: opened, at: item.ReceivedAt}
  replies:
    when: has(item.FromFull)
    from: item.FromFull.Email
    id: item.MessageID
    subject: item.Subject
    raw: item.RawEmail
    text: [item.StrippedTextReply, item.TextBody]
    html: item.HtmlBody
    attachments: item.Attachments.map(file, file.Name)
    automatic: item.Headers
