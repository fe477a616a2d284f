# Reserves the pager for the role `night-watch`.
kind: Channel
id: pager
type: sms
roles: [night-watch]
---
kind: Journey
id: alarm
category: transactional
entry: {event: Alarm}
steps:
  - {id: loud, message: {channel: sms, template: note}}
