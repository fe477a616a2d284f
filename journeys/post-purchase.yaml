# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Asks for a review after an order, and encourages first-time customers to order again.
kind: Journey
id: post-purchase
owner: lifecycle-team
category: marketing
topic: order_follow_up
purpose: personalised_marketing
priority: 60
entry: {event: Order Completed}
reentry: {policy: after_exit, min_interval: 30d}
goal: {event: Order Completed, within: 60d, value: event.properties.total}
limits: {max_age: 120d}
steps:
  # Another order during this wait restarts it, so that one message covers both orders.
  - {id: delivered, wait_for: {event: Order Completed, on_repeat: reset}, timeout: 5d}
  - id: how-was-it
    message:
      channel: email
      template: post_purchase_review
      vars: {order_id: context.order_id, quantity: context.quantity}
  - id: first-order
    branch:
      cases:
        - {when: {did: {event: Order Completed, times: {at_most: 1}}}, then: second-order}
      else: done
  - id: second-order
    wait_for: {event: Order Completed, then: came-back}
    timeout: 25d
  - {id: working-hours, time_window: {days: [mon..fri], from: "10:00", to: "18:00"}}
  - id: nudge
    message:
      channels: [app, email]
      strategy: first_reachable
      template: post_purchase_second
      topic: offers
      guard: {did: {event: Order Completed, times: {at_most: 1}}}
      on_capped: drop
  - id: last-chance
    wait_for: {when: {did: {event: Order Completed, times: {at_least: 2}}}, then: came-back}
    timeout: 21d
  - {id: done, exit: completed}
  - {id: came-back, exit: {reason: second_order, as: goal}}
---
kind: Template
id: post_purchase_review
subject: How was it?
text: |
  Your order {{ vars.order_id }} ({{ vars.quantity }} items) should have arrived by now.

  Tell us how you like it: two words help other customers more than any advertisement.
html: |
  {% capture body %}
    <p>Your order <b>{{ vars.order_id }}</b> should have arrived by now.</p>
    <p>Tell us what you think. Even a few words help other customers to choose.</p>
  {% endcapture %}
  {% render "layout", title: "How was your order?", body: body, button: "Write a review", path: "reviews" %}
vars: {order_id: {default: ""}, quantity: {default: some}}
---
kind: Template
id: post_purchase_second
subject: Something that goes well with your first order
text: |
  We picked a few things that customers with your first order liked. The second one ships free.
html: |
  {% capture body %}
    <p>We picked a few records that go well with your first order. Your second order <b>ships free</b>.</p>
  {% endcapture %}
  {% render "layout", title: "Picked for you", body: body, button: "See our picks", path: "picks" %}
