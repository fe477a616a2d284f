# Amazon SES, API v2: https://docs.aws.amazon.com/ses/latest/APIReference-V2/API_SendEmail.html
#
# To receive delivery reports, use a `configuration_set` that publishes to an SNS topic. Subscribe this provider's
# webhook URL to that topic, with `webhook_password` as the password: `https://baton:PASSWORD@…`. The node logs the link
# that confirms the subscription. Leave raw message delivery disabled.
channel: email
needs: [region, access_key_id, secret_access_key, from]
optional: {session_token: null, configuration_set: null}
request:
  post: "https://email.{{ region }}.amazonaws.com/v2/email/outbound-emails"
  auth: {aws: {service: ses, region: region, id: access_key_id, secret: secret_access_key, session: session_token}}
  json:
    FromEmailAddress: "{{ from_ascii }}"
    Destination: {ToAddresses: ["{{ to }}"], CcAddresses: "{{ extras.cc }}", BccAddresses: "{{ extras.bcc }}"}
    ReplyToAddresses: ["{{ reply_to_address }}"]
    Content:
      Simple:
        Subject: {Data: "{{ subject }}", Charset: UTF-8}
        Body:
          Text: {$when: text != null, Data: "{{ text }}", Charset: UTF-8}
          Html: {$when: html != null, Data: "{{ html }}", Charset: UTF-8}
        Headers:
          - {$when: unsubscribe_url != null, Name: List-Unsubscribe, Value: "<{{ unsubscribe_url }}>"}
          - {$when: unsubscribe_url != null, Name: List-Unsubscribe-Post, Value: List-Unsubscribe=One-Click}
          - {$each: extras.headers, Name: "{{ entry.name }}", Value: "{{ entry.value }}"}
        Attachments:
          - $each: extras.attachments
            FileName: "{{ entry.name }}"
            ContentType: "{{ entry.content_type }}"
            RawContent: "{{ entry.base64 }}"
            ContentDisposition: ATTACHMENT
            # The default is 7 bits, which damages binary files.
            ContentTransferEncoding: BASE64
    EmailTags:
      - {$when: size(ref_parts) > 0, Name: baton, Value: "{{ ref_parts[0] }}"}
      - {$when: size(ref_parts) > 1, Name: baton2, Value: "{{ ref_parts[1] }}"}
      - {$when: size(ref_parts) > 2, Name: baton3, Value: "{{ ref_parts[2] }}"}
      - {$when: size(ref_parts) > 3, Name: baton4, Value: "{{ ref_parts[3] }}"}
      - {$when: size(ref_parts) > 4, Name: baton5, Value: "{{ ref_parts[4] }}"}
    ConfigurationSetName: "{{ configuration_set }}"
    ConfigurationOverrides: {Tracking: {OpenTrackingEnabled: DISABLED, ClickTrackingEnabled: DISABLED}}
# No response marks an address as invalid, because the error "Illegal address" does not say which address it means.
answers:
  - {when: status == 200, accepted: body.MessageId}
  - {when: "body.message.contains('quota exceeded')", our_fault: body.message}
  # SES lists the identities that are not verified or not allowed. They may be a template's sender or, in the sandbox,
  # the recipient.
  - when: >-
      from_is_default && body.message.contains('is not verified') &&
      (body.message.contains(' ' + from_address) || body.message.contains('<' + from_address) || !body.message.contains('@'))
    our_fault: body.message
  - {when: "body.message.contains('is not verified') || body.message.contains(':identity/' + to)", refused: body.message}
  - when: "!from_is_default && (headers['x-amzn-errortype'].contains('MailFromDomainNotVerified') || body.message.contains(':identity/'))"
    refused: body.message
  - {when: status == 429, throttled: true}
  - {when: "headers['x-amzn-errortype'].contains('BadRequest') || headers['x-amzn-errortype'].contains('MessageRejected')", refused: body.message}
  - {when: "status in [400, 401, 403, 404] && 'x-amzn-errortype' in headers", our_fault: body.message}
  - {when: status >= 500, unknown: true}
outcomes:
  verify: password
  subscribe_url: "body.Type == 'SubscriptionConfirmation' ? body.SubscribeURL : null"
  each: body.Message
  ref: ["item.mail.tags.baton[0]", "item.mail.tags.baton2[0]", "item.mail.tags.baton3[0]", "item.mail.tags.baton4[0]", "item.mail.tags.baton5[0]"]
  recipient:
    - item.delivery.recipients
    - item.bounce.bouncedRecipients.map(one, one.emailAddress)
    - item.complaint.complainedRecipients.map(one, one.emailAddress)
  events:
    - {when: "item.eventType in ['Send', 'DeliveryDelay']", is: accepted}
    - {when: "item.eventType == 'Delivery'", is: delivered, at: item.delivery.timestamp}
    - {when: "item.bounce.bounceType == 'Permanent'", is: bounced, at: item.bounce.timestamp, detail: "item.bounce.bouncedRecipients[0].diagnosticCode"}
    - {when: "item.eventType == 'Bounce'", is: undelivered, at: item.bounce.timestamp, detail: item.bounce.bounceSubType}
    - {when: "item.eventType == 'Reject'", is: undelivered, detail: item.reject.reason}
    - {when: "item.complaint.complaintFeedbackType == 'not-spam'", is: delivered, at: item.complaint.timestamp}
    - {when: "item.eventType == 'Complaint'", is: complained, at: item.complaint.timestamp}
    - {when: item.subscription.newTopicPreferences.unsubscribeAll, is: unsubscribed, at: item.subscription.timestamp}
  # A receipt rule's SNS action posts the whole email.
  replies: {when: "item.notificationType == 'Received'", raw: item.content}
