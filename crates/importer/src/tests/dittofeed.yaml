# Review before publishing:
# * journey onboarding: skipped the node `a9` because it is unreachable
# * purpose marketing: a customer receives no marketing messages until you send a `Consent Changed` event with `purpose: marketing` and `status: granted`: send one for each existing consent
# * template welcome: write a `Template` with this ID: the export does not include message content
# * template tip: write a `Template` with this ID: the export does not include message content
# * journey onboarding: customers who are already in the segment when you publish do not enter, because they may have completed the journey: set `existing: enter` under `entry` to enrol them
# * topic product-news: customers are unsubscribed until you send a `Subscription Changed` event: send one for each existing subscriber, or set `default: subscribed` for an opt-out topic
# * channels, topics and purposes: remove any that you have already published
kind: Channel
id: email
type: email
---
kind: Channel
id: push
type: push
---
kind: Channel
id: sms
type: sms
---
kind: Topic
id: product-news
default: unsubscribed
---
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Segment
id: new-customers
rule:
  all:
  - not: customer.traits.plan == 'enterprise'
  - did:
      event: Signed Up
      times:
        at_least: 1
      where: (event.properties.source == '1' || event.properties.source == 1.0)
      within: 168h
  - any:
    - customer.traits.seats >= 3.0
    - not: customer.traits['trial end'] != ''
---
kind: Segment
id: active
rule:
  aggregate:
    event: Plan Changed
    fn: last
    is:
      eq: pro
    property: to
---
kind: Segment
id: wants-news
rule:
  subscribed: product-news
---
kind: Journey
id: onboarding
category: marketing
topic: product-news
purpose: marketing
entry:
  segment:
    enters: new-customers
reentry:
  policy: never
exit:
- reason: unsubscribed
  when:
    not:
      subscribed: product-news
steps:
- id: welcome
  name: Welcome
  message:
    channel: email
    template: welcome
- id: delay
  delay:
    for: 48h
- id: wait
  wait_for:
    branches:
    - then: branch
      when:
        segment: active
    on_timeout: delay-2
    timeout: 90m
- id: branch
  branch:
    cases:
    - then: split
      when:
        segment: wants-news
    else: end
- id: split
  split:
    experiment: onboarding/split
    variants:
    - id: push
      then: tip
      weight: 0.3333
    - id: sms
      then: tip-2
      weight: 0.3333
    - id: nothing
      then: end
      weight: 0.3334
- id: tip
  name: Tip
  message:
    channel: push
    on_failed: exit
    on_unreachable: exit
    template: tip
  next: end
- id: tip-2
  name: Tip
  message:
    channel: sms
    on_failed: exit
    on_unreachable: exit
    template: tip
  next: end
- id: delay-2
  delay:
    until:
      days:
      - mon
      - tue
      - wed
      - thu
      - fri
      local_time: 09:30
  next: split
- id: end
  exit: completed
