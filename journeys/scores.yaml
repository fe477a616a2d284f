# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Customers who look at the same prices again and again, or whose payment has failed.
kind: Score
id: hesitating
signals:
  - {when: {did: {event: Pricing Viewed, times: {at_least: 3}, within: 1d}}, points: 50}
  - {when: {did: {event: Payment Failed, within: 1h}}, points: 50}
---
kind: Segment
id: hesitant
rule: {score: {id: hesitating, at_least: 50}}
---
# The chance that a customer does not order within 90 days. Baton learns the points.
kind: Score
id: lapsing
predicts: {not: Order Completed, within: 90d}
signals:
  - {history: Order Completed}
---
# Regular customers who are likely to lapse.
kind: Segment
id: fading
rule:
  all:
    - segment: regulars
    - score: {id: lapsing, at_least: 60}
---
# A win-back that the score triggers, so its timing depends on how often the customer used to order.
kind: Journey
id: win-back-regulars
owner: retention-team
category: marketing
topic: offers
purpose: personalised_marketing
priority: 40
entry: {segment: {enters: fading}}
reentry: {policy: after_exit, min_interval: 90d}
holdout: {share: 0.1}
goal: {event: Order Completed, within: 30d, value: event.properties.total}
policies: [few-offers]
steps:
  - id: voucher
    message: {channel: email, template: win_back_voucher, vars: {percent: 10}, guard: {segment: fading}}
