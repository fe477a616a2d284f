# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Measures of where customers struggle. `baton measure` shows their results.

# How long a new customer takes to place a first order, and how many have not ordered yet.
kind: Measure
id: time-to-first-value
event: Order Completed
since: Signed Up
first: true
---
# The time between two orders.
kind: Measure
id: recency
event: Order Completed
since: Order Completed
---
# Tickets that are opened again within a week of being resolved.
kind: Measure
id: reopened-tickets
event: Ticket Opened
since: Ticket Resolved
key: event.properties.ticket_id
within: 7d
---
# Customers who ask about the same topic again within 30 days.
kind: Measure
id: repeated-questions
event: Question Asked
since: Question Asked
key: event.properties.topic
within: 30d
by: event.properties.topic
---
# How long customers read each help article.
kind: Measure
id: reading-time
event: Article Closed
since: Article Opened
key: event.properties.article
within: 1h
by: event.properties.article
durations: [10s, 30s, 1m, 2m, 5m, 15m]
---
# The answers to a message step with `ask: {question: effort, scale: [1, 7]}`.
kind: Measure
id: effort
event: Survey Answered
where: event.properties.question == 'effort'
value: event.properties.answer
by: event.properties.journey
