# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Sends a promotion to customers who keep viewing products. The `open-ticket` policy defers the message while a support
# ticket is open, and a ticket of high or critical severity ends the enrolment.
#
# The journey learns whether the discount earns more than it costs, and at which hour each customer reads their email.
kind: Journey
id: promo
owner: campaign-team
category: marketing
topic: offers
purpose: personalised_marketing
priority: 20
entry:
  event: Product Viewed
  where: {did: {event: Product Viewed, times: {at_least: 3}, within: 7d, unsigned: true}}
audience: {not: {in_journey: cart-recovery}}
reentry: {policy: after_exit, min_interval: 30d}
exit:
  - {when: {ticket: {open: true, severity: [high, critical]}}, reason: serious_ticket}
  - {event: Order Completed, as: goal}
goal: {event: Order Completed, within: 7d, value: event.properties.total}
policies: [few-offers]
max_defer: 7d
steps:
  - {id: not-at-once, delay: {random: {min: 30m, max: 4h}}}
  - id: who
    branch:
      cases:
        - {when: {any: [{segment: regulars}, {segment: big-spenders}]}, then: thanks}
      else: worth-it
  - id: thanks
    message: {channel: email, template: promo_thanks, on_suppressed: defer}
    next: done
  - id: worth-it
    split:
      experiment: discount
      learn: {every: 7d, by: [customers]}
      guardrails: {unsubscribed: 0.005}
      variants:
        - {id: nothing, weight: 0.5, then: done}
        - {id: discount, weight: 0.5, then: offer}
  - id: offer
    message:
      channel: email
      template: promo_offer
      vars: {product: context.name}
      cost: 0.4                 # what the discount costs for each message, on average
      send_time: {optimise: {within: 1d}}
      on_suppressed: defer
  - {id: done, exit: completed}
---
kind: Template
id: promo_thanks
subject: For our best customers first
text: |
  Before everybody else hears of it: the sale starts tomorrow, for you today.
html: |
  {% capture body %}
    <p>Our sale starts tomorrow. As one of our best customers, you can shop it <b>today</b>.</p>
  {% endcapture %}
  {% render "layout", title: "Early access", body: body, button: "Shop the sale", path: "sale" %}
---
kind: Template
id: promo_offer
subject: Still thinking about {{ vars.product }}?
text: |
  {{ vars.product }} is 10 % cheaper until Sunday.
html: |
  {% capture body %}
    <p>Get {{ vars.product }} for <b>10% less</b> until Sunday.</p>
  {% endcapture %}
  {% render "layout", title: "Still interested?", body: body, button: "See the offer", path: "offers" %}
vars: {product: {default: it}}
