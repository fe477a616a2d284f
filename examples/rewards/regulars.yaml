# yaml-language-server: $schema=../../docs/reference/baton.schema.json
# Thanks a new regular with a single-use code, and reminds them of it unless they order.
# Upload the codes first: `baton code upload thanks FILE`.
kind: Segment
id: regulars
rule:
  all:
    - did: {event: Order Completed, times: {at_least: 2}, within: 365d, as: orders}
    - aggregate: {event: Order Completed, property: total, fn: sum, within: 365d, is: {gte: 50}, as: spent}
---
kind: Journey
id: thanks
category: marketing
topic: offers
entry: {segment: {enters: regulars}}
steps:
  - {id: code, message: {channel: email, template: thanks}}
  - {id: wait, wait_for: {event: Order Completed, then: done}, timeout: 2d}
  - {id: reminder, message: {channel: email, template: thanks_reminder}}
  - {id: done, exit: completed}
---
kind: Template
id: thanks
subject: Thank you for {{ context.orders }} orders
blocks:
  - text: With order {{ context.cause.properties.order_id }}, you have spent {{ context.spent }} with us this year.
    if: context.cause
  - text: "This code gives you 10% off your next order:"
  - code: thanks
---
kind: Template
id: thanks_reminder
subject: Your code is waiting
text: "{{ vars.code }} still gives you 10% off."
vars:
  code: {pool: thanks}
