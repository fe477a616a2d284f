kind: Journey
id: new
category: marketing
topic: ""
purpose: ""
entry:
  event: Product Added
reentry: {on_duplicate_key: restart}
exit:
  - {event: Order Completed}
goal: {event: Order Completed, within: 3d}
running: {policy: follow}
steps:
  - {id: wait, delay: {for: 4h}}
  - id: reminder
    message:
      channel: ""
      template: ""
      guard: '!has(context.products) || size(context.products) > 0'
---
kind: Template
id: new
subject: Your cart is waiting
blocks:
  - text: |
      Hello {{ customer.first_name | default: "there" }},

      We have kept your cart for you.
  - cart: {}
  - button: Return to your cart
    link: ""
