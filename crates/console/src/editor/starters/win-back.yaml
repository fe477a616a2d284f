kind: Journey
id: new
category: marketing
topic: ""
purpose: ""
entry:
  event: Order Completed
# Each order starts the wait again.
reentry: {on_duplicate_key: restart}
running: {policy: follow}
steps:
  - {id: wait, delay: {for: 60d}}
  - {id: morning, delay: {until: {local_time: "10:00"}}}
  - id: letter
    message:
      channel: ""
      template: ""
---
kind: Template
id: new
subject: It has been a while
blocks:
  - text: |
      Hello {{ customer.first_name | default: "there" }},

      Much is new since your last order.
