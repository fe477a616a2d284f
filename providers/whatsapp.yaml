# WhatsApp Cloud API: https://developers.facebook.com/documentation/business-messaging/whatsapp
# Subscribe the webhook of this provider to `messages`: `webhook_password` is its verify token, `webhook_secret` the app's secret.
# A text arrives only within 24 hours of the customer's last message. Else the template has to name one that Meta holds (`held`).
channel: whatsapp
needs: [phone_number_id, token]
optional: {version: v23.0}
needs_country_code: true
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
        - $when: size(held.parameters) > 0
          type: body
          parameters: "{{ held.parameters.map(text, {'type': 'text', 'text': text}) }}"
answers:                                  # by code: Meta promises no status, and no code says that a number is bad for good
  - {when: status == 200, accepted: "body.messages[0].id"}
  - {when: body.error.code == 131047, refused: "'more than 24 hours since the customer wrote: give the template `held`'"}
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
    each: body.entry.changes.value.messages
    # Meta may leave out the number of a user who has a username. If `contacts` lacks it too, the node logs a warning.
    from: >-
      has(item.from) ? item.from :
      body.entry[0].changes[0].value.contacts.filter(contact, contact.user_id == item.from_user_id)[0].wa_id
    id: item.id
    text: [item.text.body, item.button.text, item.interactive.button_reply.title, item.interactive.list_reply.title]
    at: item.timestamp
