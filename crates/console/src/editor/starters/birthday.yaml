kind: Journey
id: new
category: marketing
topic: ""
purpose: ""
entry:
  schedule: {at: customer.traits.birthday, every: year, local_time: "09:00"}
# A customer who corrects the date does not get a second email.
reentry: {min_interval: 300d}
running: {policy: follow}
steps:
  - id: wishes
    message:
      channel: ""
      template: ""
---
kind: Template
id: new
subject: Happy birthday
blocks:
  - heading: Happy birthday
  - text: |
      Hello {{ customer.first_name | default: "there" }},

      We wish you a wonderful day.
