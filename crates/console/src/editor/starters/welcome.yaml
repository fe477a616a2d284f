kind: Journey
id: new
category: marketing
topic: ""
purpose: ""
entry:
  segment: {enters: ""}
reentry: {policy: never}
running: {policy: follow}
steps:
  - id: hello
    message:
      channel: ""
      template: ""
---
kind: Template
id: new
subject: Welcome
blocks:
  - text: |
      Hello {{ customer.first_name | default: "there" }},

      Thank you for joining us.
