# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Documents that the journeys share: channels, subscription topics, a consent purpose and the email layout.
kind: Channel
id: email
type: email
---
# The inbox in the shop's app. The app's backend receives a signed HTTP request for each message.
kind: Channel
id: app
type: webhook
---
kind: Channel
id: push
type: push
---
# SMS costs money, so only messages with `role: urgent` may use this channel.
kind: Channel
id: sms
type: sms
roles: [urgent]
---
kind: Topic
id: getting_started
default: subscribed
---
kind: Topic
id: order_follow_up
default: subscribed
---
kind: Topic
id: cart_reminders
default: subscribed
channels: [email, push, sms]
---
kind: Topic
id: offers
default: subscribed
---
# Consent is opt-in. Messages for this purpose are sent only after a `Consent Changed` event has granted it.
kind: Purpose
id: personalised_marketing
legal_basis: consent
---
# The HTML layout of every email. A template passes a `title` and a `body`, and optionally a `button` with its `path`.
kind: Template
id: layout
text: The Record Shop
html: |
  <!doctype html>
  <html lang="en">
  <head><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>{{ title }}</title></head>
  <body style="margin:0;padding:24px 12px;background:#f4f1ec;color:#222;font:16px/1.5 Helvetica,Arial,sans-serif">
  <table role="presentation" align="center" width="100%" cellspacing="0" style="max-width:560px;background:#fff">
    <tr><td style="padding:16px 32px;background:#1f2a44;color:#fff;font-weight:bold">The Record Shop</td></tr>
    <tr><td style="padding:24px 32px">
      <h1 style="margin:0;font-size:24px">{{ title }}</h1>
      {{ body }}
      {% if button %}
      <a href="https://shop.example/{{ path }}"
        style="display:inline-block;padding:12px 20px;background:#b4401f;color:#fff;text-decoration:none"
        >{{ button }}</a>
      {% endif %}
      {% if unsubscribe_url %}
      <p style="font-size:13px"><a href="{{ unsubscribe_url }}" style="color:#555">Unsubscribe</a></p>
      {% endif %}
    </td></tr>
  </table>
  </body>
  </html>
