kind: Journey
id: new
category: transactional
entry:
  event: Order Completed
  key: event.properties.order_id
steps:
  - id: receipt
    message:
      channel: ""
      template: ""
---
kind: Template
id: new
subject: Your order {{ event.properties.order_id }}
blocks:
  - text: |
      Hello {{ customer.first_name | default: "there" }},

      Thank you for your order.
  - cart: {}
