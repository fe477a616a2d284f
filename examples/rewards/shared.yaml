# yaml-language-server: $schema=../../docs/reference/baton.schema.json
kind: Channel
id: email
type: email
---
kind: Channel
id: push
type: push
---
kind: Topic
id: offers
default: subscribed
purpose: marketing
---
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Catalog
id: teas
items:
  sencha: {name: Sencha, price: 8.5}
  assam: {name: Assam, price: 6}
  rooibos: {name: Rooibos, price: 5}
  taster: {name: The taster box, price: 12}
---
# One message a day. A push message waits if a more important email is due within three hours.
kind: Policy
id: one-a-day
applies_to: all
checks:
  - look_ahead: {within: 3h, channels: [push], before: [email]}
  - min_gap: {gap: local day}
