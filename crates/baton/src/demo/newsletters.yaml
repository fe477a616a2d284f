# What the demo's newsletters have in common. `newsletters.rs` adds a journey and a template for each issue.
kind: Revenue
id: default
event: Order Completed
value: event.properties.total
currency: USD
---
kind: Topic
id: newsletter
default: subscribed
---
kind: Segment
id: subscribers
name: Subscribers
rule: {all: [{subscribed: newsletter}, {consent: personalised_marketing}]}
