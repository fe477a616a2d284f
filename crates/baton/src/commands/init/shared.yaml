# yaml-language-server: $schema=../baton.schema.json
# The documents that all journeys share.
kind: Channel
id: email
type: email
---
# Customers can unsubscribe from each topic.
kind: Topic
id: getting_started
name: Getting started
default: subscribed
purpose: marketing
---
# Marketing messages are sent only after a `Consent Changed` event has granted this purpose.
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Policy
id: courtesy
applies_to: all
checks:
  - quiet_hours: {from: "21:00", to: "08:00"}
  - frequency_cap: {scope: global, limit: 3, window: rolling 7d}
