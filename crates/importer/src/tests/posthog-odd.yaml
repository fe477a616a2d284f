# Review before publishing:
# * purpose marketing: a customer receives no marketing messages until you send a `Consent Changed` event with `purpose: marketing` and `status: granted`: send one for each existing consent
# * journey odd, step to-sales: the recipient is `sales@example.com`, but Baton sends messages only to the customer: use a `call`, or define this step yourself
# * journey odd, step receipt: this transactional message is in a marketing journey, where consent and topics can block it: move it to its own journey
# * journey odd, step news: `cc` and `bcc` were not converted, so no copies are sent
# * journey odd, step for-some: PostHog skips this step for people who do not match its filters: add a `branch` before it, and define the step yourself
# * journey odd, step greeting: its headers were not converted: add the non-secret ones under `headers`
# * journey odd, step greeting: the request uses `{person.properties.email}`, which has no equivalent: replace it
# * journey odd, step greeting: the request uses `Hello {person.properties.name}`, which has no equivalent: replace it
# * journey odd, step greeting: add its host to `hosts` of a provider with `type = "call"`, and configure any secrets there
# * journey odd, step until-the-end: the date must include a UTC offset, as in `2026-03-01T09:00:00+01:00`, or the step fails
# * journey odd, step by-event: a condition is a placeholder: cannot convert an event filter outside a wait step
# * journey odd: test accounts are not filtered out: exclude them under `audience`
# * journey odd: a customer has one enrolment at a time, whereas PostHog starts a run for each event: to allow several, set `key` under `entry` to a value that distinguishes them
# * journey odd: it is not active in PostHog (status "archived"), but will start when published: remove it to prevent that
# * topic marketing: customers are unsubscribed until you send a `Subscription Changed` event: send one for each existing subscriber, or set `default: subscribed` for an opt-out topic
# * channels, topics and purposes: remove any that you have already published
kind: Channel
id: email
type: email
---
kind: Topic
id: marketing
default: unsubscribed
---
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Template
id: odd-receipt
subject: Receipt
text: Thank you
---
kind: Template
id: odd-news
subject: News
text: News
---
kind: Journey
id: odd
category: marketing
topic: marketing
purpose: marketing
entry:
  event: order placed
  where:
    all:
    - customer.traits.plan == 'free'
    - not: >-
        customer.traits.email.matches('(?i)@a\\.example') ||
        customer.traits.email.matches('(?i)@b\\.example')
reentry:
  policy: never
exit:
- reason: no_longer_matches
  when:
    not:
      all:
      - customer.traits.plan == 'free'
      - not: >-
          customer.traits.email.matches('(?i)@a\\.example') ||
          customer.traits.email.matches('(?i)@b\\.example')
timezone: Europe/Berlin
steps:
- id: for-nothing
  name: For nothing
  delay:
    for: 2h
  next: by-event
- id: to-sales
  name: To sales
- id: receipt
  name: Receipt
  message:
    channel: email
    template: odd-receipt
- id: news
  name: News
  message:
    channel: email
    template: odd-news
- id: for-some
  name: For some
- id: greeting
  name: Greeting
  call:
    body:
      deep:
        value:
          mail: "{person.properties.email}"
      text:
        value: Hello {person.properties.name}
    method: POST
    timeout: 1m
    url: https://crm.example.com/hello
- id: until-the-end
  name: Until the end
  delay:
    until:
      at: customer.traits.trial_end
      offset: -PT24H
  next: end
- id: by-event
  name: By event
  branch:
    cases:
    - then: to-sales
      when:
        expr: "? an event filter outside a wait step"
    else: receipt
- id: end
  exit: completed
