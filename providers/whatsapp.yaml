# WhatsApp Cloud API: https://developers.facebook.com/documentation/business-messaging/whatsapp
#
# Subscribe this provider's webhook URL to `messages` and `user_preferences`. Set `webhook_password` to the webhook's
# verify token, and `webhook_secret` to the app secret.
#
# Free-form text is delivered only within 24 hours of the customer's last message. After that, the template must use its
# `held` field to name a provider template that Meta has approved.
channel: whatsapp
needs: [phone_number_id, token]
optional: {version: v23.0}
request:
  post: "https://graph.facebook.com/{{ version }}/{{ phone_number_id }}/messages"
  auth: {bearer: token}
  json:
    messaging_product: whatsapp
    recipient_type: individual
    to: "{{ to }}"
    biz_opaque_callback_data: "{{ ref }}"
    type: "{{ held == null ? 'text' : 'template' }}"
    text: {$when: held == null, body: "{{ body }}", preview_url: false}
    template:
      name: "{{ held.name }}"
      language: {code: "{{ held.language }}"}
      components:
        - $when: has(held.image)
          type: header
          parameters: [{type: image, image: {link: "{{ held.image }}"}}]
        - $when: size(held.parameters) > 0
          type: body
          parameters: "{{ held.parameters.map(text, {'type': 'text', 'text': text}) }}"
        - $each: held.links
          type: button
          sub_type: url
          index: "{{ string(entry.index) }}"
          parameters: [{type: text, text: "{{ entry.suffix }}"}]
# Errors are matched by code, because Meta does not guarantee the HTTP status. No code means that a number is
# permanently invalid.
answers:
  - {when: status == 200, accepted: "body.messages[0].id"}
  - when: body.error.code == 131047
    refused: "'the customer has not written in the last 24 hours: name an approved provider template in `held`'"
  - {when: body.error.code == 131050, opted_out: body.error.message}
  - {when: "body.error.code in [4, 80007, 130429]", throttled: true}
  - {when: "body.error.code in [131056]", postponed: body.error.message}
  - {when: "body.error.code in [0, 3, 10, 33, 190, 368, 131005, 131031, 131037, 131042, 131045, 131048, 133010]", our_fault: body.error.message}
  # The `phone_number_id` is wrong, or the token has no access to it.
  - {when: body.error.code == 100 && body.error.error_subcode == 33, our_fault: body.error.message}
  - {when: body.error.code >= 200 && body.error.code <= 299, our_fault: body.error.message}
  - {when: "body.error.code in [131016, 131057, 133004]", retry: body.error.message}
  - {when: "status >= 500 || body.error.code in [1, 2, 131000]", unknown: true}
  - {when: has(body.error.code), refused: body.error.message}
outcomes:
  verify: meta
  each: body.entry.changes.value.statuses
  ref: item.biz_opaque_callback_data
  at: item.timestamp
  detail: "string(item.errors[0].code) + ' ' + item.errors[0].title"
  events:
    - {when: "item.status == 'sent'", is: accepted}
    - {when: "item.status == 'delivered'", is: delivered}
    - {when: "item.status == 'read'", is: opened}
    - {when: "item.errors[0].code == 131050", is: unsubscribed}
    - {when: "item.status == 'failed'", is: undelivered}
  replies:
    each: [body.entry.changes.value.messages, body.entry.changes.value.user_preferences]
    when: "!has(item.reaction) && (!has(item.category) || item.category == 'marketing_messages')"
    # Meta may omit the phone number of a user who has a username. If `contacts` does not have it either, health warns.
    from: >-
      has(item.from) ? item.from : has(item.wa_id) ? item.wa_id :
      body.entry[0].changes[0].value.contacts.filter(contact, contact.user_id == item.from_user_id)[0].wa_id
    id: item.id
    text:
      - item.text.body
      - item.button.text
      - item.interactive.button_reply.title
      - item.interactive.list_reply.title
      - item.image.caption
      - item.video.caption
      - item.document.caption
      - "string(item.location.latitude) + ', ' + string(item.location.longitude)"
      - item.system.body
      - item.detail
    attachments: >-
      has(item.document) && has(item.document.filename) ? item.document.filename :
      item.type in ['text', 'button', 'interactive', 'system'] ? null : item.type
    payload: [item.button.payload, item.interactive.button_reply.id, item.interactive.list_reply.id]
    keyword: "item.value + ' marketing'"
    at: item.timestamp
