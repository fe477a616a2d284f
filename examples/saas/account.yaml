kind: Template
id: login-code
send: {channel: email, sensitive: [code], max_defer: 15m}
subject: Your login code
text: Your code is {{ context.code }}.
---
# The event goes to all members of an account, and the audience selects its admins.
kind: Journey
id: receipt
category: transactional
entry: {event: Invoice Paid}
audience: customer.traits.role == "admin"
steps:
  - id: send
    message:
      channel: email
      template:
        subject: Your receipt for invoice {{ context.invoice }}
        text: 'We received {{ context.total | local_money: context.currency }} on {{ event.timestamp | local_date }}.'
---
kind: Journey
id: trial-ends
category: service
entry:
  schedule:
    at: customer.traits.group.trial_ends
    offset: -3d
    local_time: "10:00"
    audience: customer.traits.role == "admin" && customer.traits.group.plan == "trial"
steps:
  - id: send
    message:
      channel: email
      template:
        subject: 'Your trial ends on {{ customer.group.trial_ends | local_date: "%A" }}'
        text: Choose a plan to keep your team's work.
