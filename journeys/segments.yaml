# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Customers who have placed an order.
kind: Segment
id: customers
rule: {did: {event: Order Completed}}
---
# Customers with at least three orders in the last year.
kind: Segment
id: regulars
rule:
  all:
    - segment: customers
    - did: {event: Order Completed, times: {at_least: 3}, within: 365d}
---
# Customers who have spent at least 200 in the last year.
kind: Segment
id: big-spenders
rule:
  all:
    - segment: customers
    - aggregate: {event: Order Completed, property: total, fn: sum, within: 365d, is: {gte: 200}}
