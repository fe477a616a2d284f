# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Frequency caps across all journeys: four messages in seven days, and one message a day on each channel.
kind: Policy
id: shared-caps
applies_to: all
checks:
  - frequency_cap: {scope: global, limit: 4, window: rolling 7d}
  - frequency_cap: {scope: channel, limit: 1, window: calendar day}
---
# Keeps messages at least an hour apart, across all channels. A message that is sent on two channels counts as one.
kind: Policy
id: breathing-space
applies_to: all
checks:
  - min_gap: {gap: 1h, together: true}
---
# Defers messages that are due at night until the morning, in the customer's time zone.
kind: Policy
id: quiet-hours
applies_to: all
checks:
  - quiet_hours: {from: "21:00", to: "08:00"}
---
# Suppresses messages while the customer has an open support ticket, and for 24 hours after it is resolved.
kind: Policy
id: open-ticket
applies_to: all
checks:
  - suppress_while: {when: {ticket: {open: true}}, resume: 24h}
---
# Allows two offers a month. This policy applies only to the journeys that list it under `policies`.
kind: Policy
id: few-offers
checks:
  - frequency_cap: {scope: {topic: offers}, limit: 2, window: calendar month}
