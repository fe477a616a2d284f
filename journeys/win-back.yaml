# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Wins back customers who have not ordered for 60 days.
#
# Customers enter with an order, and each further order restarts the 60-day wait. The timer therefore fires only for
# customers who have lapsed, and no scheduled scan of all customers is needed.
kind: Journey
id: win-back
owner: retention-team
category: marketing
topic: offers
purpose: personalised_marketing
priority: 40
entry: {event: Order Completed}
reentry: {policy: after_exit, on_duplicate_key: update}
# One customer in ten never enters, so that Baton can measure the journey's lift against this hold-out.
holdout: {share: 0.1}
# Only an order after a break of 60 days is a conversion. Both experiments observe each customer for a year.
goal:
  event: Order Completed
  within: 365d
  where: {did: {event: Order Completed, times: {exactly: 1}, within: 60d}}
  value: event.properties.total
policies: [few-offers]
steps:
  - {id: lapse, wait_for: {event: Order Completed, on_repeat: reset}, timeout: 60d}
  - id: miss-you
    message:
      channel: email
      template: win_back_miss_you
      vars: {first_name: customer.traits.first_name}
      guard: {not: {did: {event: Order Completed, within: 60d}}}
  - id: answer
    wait_for: {when: {did: {event: Order Completed, within: 60d}}, then: returned}
    timeout: 14d
  # An A/B test: half of the customers get a second email, and the other half get a voucher.
  - id: which-offer
    split:
      experiment: win-back-offer
      variants:
        - {id: letter, weight: 0.5, then: letter}
        - {id: voucher, weight: 0.5, then: voucher}
  - id: letter
    message:
      channel: email
      template: win_back_letter
      guard: {not: {did: {event: Order Completed, within: 60d}}}
    next: second-answer
  - id: voucher
    message:
      channels: [app, email]
      strategy: all
      template: win_back_voucher
      vars: {percent: 15}
      guard: {not: {did: {event: Order Completed, within: 60d}}}
  - id: second-answer
    wait_for: {when: {did: {event: Order Completed, within: 60d}}, then: returned}
    timeout: 30d
  - id: remember
    update_profile: {set: {lapsed: true}, increment: {times_lapsed: 1}}
  - {id: lost, exit: lost}
  - {id: returned, update_profile: {unset: [lapsed]}}
  - {id: won-back, exit: {reason: returned, as: goal}}
---
kind: Template
id: win_back_miss_you
subject: It has been a while, {{ vars.first_name }}
text: |
  Hello {{ vars.first_name }},

  we have not heard from you for two months. This is what is new since your last order.
html: |
  {% capture body %}
    <p>Hello {{ vars.first_name }},</p>
    <p>We have not seen you for two months, and plenty of new records have arrived since your last order.</p>
  {% endcapture %}
  {% render "layout", title: "We miss you", body: body, button: "See what is new", path: "new" %}
vars: {first_name: {default: friend}}
---
kind: Template
id: win_back_letter
subject: What could we do better?
text: |
  You ordered from us and did not come back. A line about why would help us a lot: just reply to this message.
html: |
  {% capture body %}
    <p>You have not ordered from us for a while, and we would like to know why. Just reply to this email.</p>
  {% endcapture %}
  {% render "layout", title: "Tell us what you think", body: body %}
---
kind: Template
id: win_back_voucher
subject: "{{ vars.percent }} % for your next order"
text: |
  Your next order is {{ vars.percent }} % cheaper. The voucher is in your account and waits for you for 30 days.
html: |
  {% capture body %}
    <p>Get <b>{{ vars.percent }}% off</b> your next order. The voucher is in your account and valid for 30 days.</p>
  {% endcapture %}
  {% render "layout", title: "A voucher for you", body: body, button: "Use your voucher", path: "vouchers" %}
vars: {percent: {}}
