# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Reminds customers of an abandoned cart. The cart ID is the correlation key, so each cart has its own enrolment.
kind: Journey
id: cart-recovery
owner: lifecycle-team
category: marketing
topic: cart_reminders
purpose: personalised_marketing
priority: 80
entry:
  event: Cart Updated
  where: event.properties.value > 20.0
  key: event.properties.cart_id
reentry: {policy: after_exit, min_interval: 1d, max_concurrent: 3, on_duplicate_key: ignore}
exit:
  - {event: Order Completed, match: key, as: goal}
  - {event: Cart Emptied, match: key, reason: emptied}
goal: {event: Order Completed, match: key, within: 7d, value: event.properties.total}
limits: {max_age: 14d}
max_defer: 24h
steps:
  - id: settle
    wait_for: {event: Cart Updated, match: key, on_repeat: reset}
    timeout: 2h
  - id: reminder
    message:
      channel: email
      template: cart_reminder
      vars: {first_name: customer.traits.first_name, value: context.value}
  - id: opened
    wait_for: {message: reminder, status: [opened, clicked], then: done}
    timeout: 48h
  - id: last-call
    message:
      channels: [push, sms]
      strategy: first_reachable
      template: cart_last_call
      role: urgent
      on_capped: alternate
  - {id: done, exit: completed}
---
kind: Template
id: cart_reminder
subject: You left something behind
text: |
  Hello {{ vars.first_name }},

  things worth {{ vars.value }} are waiting in your cart.
html: |
  {% capture body %}
    <p>Hello {{ vars.first_name }},</p>
    <p>Items worth <b>{{ vars.value }}</b> are waiting in your cart.</p>
  {% endcapture %}
  {% render "layout", title: "Your cart is waiting", body: body, button: "View your cart", path: "cart" %}
vars: {first_name: {default: there}, value: {}}
# The journey waits for an open or a click.
track: {opens: true, clicks: true, consent: personalised_marketing}
---
kind: Template
id: cart_last_call
subject: Your cart
text: Your cart is kept until tomorrow.
