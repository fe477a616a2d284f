kind: Channel
id: email
type: email
---
kind: Channel
id: inbox
type: inbox
---
kind: Topic
id: comments
name: Comments
default: subscribed
channels: [email, inbox]
---
kind: Policy
id: night
applies_to: all
checks:
  - quiet_hours: {from: "21:00", to: "08:00", channels: [email]}
