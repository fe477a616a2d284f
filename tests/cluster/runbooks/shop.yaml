kind: Channel
id: email
type: email
---
kind: Template
id: receipt
subject: Your order
text: "{{ event.properties.total | divided_by: customer.parts }} for each part"
---
kind: Journey
id: receipt
category: transactional
entry: {event: Order Completed}
reentry: {policy: after_exit}
steps:
  - {id: send, message: {channel: email, template: receipt}}
---
kind: Template
id: reminder
subject: Your cart
text: You forgot your cart.
---
kind: Journey
id: cart-recovery
category: transactional
entry: {event: Cart Abandoned}
steps:
  - {id: remind, message: {channel: email, template: reminder}}
  - {id: wait, delay: {for: 1d}}
