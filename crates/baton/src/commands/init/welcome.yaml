# yaml-language-server: $schema=../baton.schema.json
# Sends tips two days after a sign-up, unless the customer has ordered by then.
kind: Journey
id: welcome
category: marketing
topic: getting_started
entry: {event: Signed Up}
reentry: {policy: never}
exit:
  - {event: Order Completed, reason: ordered}
steps:
  - {id: wait, delay: {for: 2d}}
  - id: tips
    message:
      channel: email
      template:
        subject: Three tips for your first week
        text: |
          Hello {{ customer.first_name | default: "there" }},

          here are three ways to get more out of your account.
