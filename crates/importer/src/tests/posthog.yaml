# Review before publishing:
# * purpose marketing: a customer receives no marketing messages until you send a `Consent Changed` event with `purpose: marketing` and `status: granted`: send one for each existing consent
# * journey trial-follow-up, step hello: the sender is "team@example.com": set it as `from` on a provider
# * journey trial-follow-up, step tell-the-crm: add its host to `hosts` of a provider with `type = "call"`, and configure any secrets there
# * journey trial-follow-up: a customer has one enrolment at a time, whereas PostHog starts a run for each event: to allow several, set `key` under `entry` to a value that distinguishes them
# * topic marketing: customers are unsubscribed until you send a `Subscription Changed` event: send one for each existing subscriber, or set `default: subscribed` for an opt-out topic
# * channels, topics and purposes: remove any that you have already published
kind: Channel
id: email
type: email
---
kind: Channel
id: sms
type: sms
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
id: trial-follow-up-hello
subject: Hello {{ vars.first_name }}
text: |-
  Hello {{ vars.first_name | capitalize }},

  your {{ vars.seats }} seats are ready.
html: >-
  <p>Hello {{ vars.first_name | capitalize }},</p><p>your {{ vars.seats }} seats
  are ready.</p>
vars:
  first_name:
    default: ""
  seats:
    default: ""
---
kind: Template
id: trial-follow-up-text
text: Hi {{ vars.first_name }}, need a hand?
vars:
  first_name:
    default: ""
---
kind: Journey
id: trial-follow-up
category: marketing
topic: marketing
purpose: marketing
entry:
  event: trial started
  where:
    all:
    - event.properties.seats >= 5.0
    - not: customer.traits.email.matches('(?i)example\\.com')
reentry:
  min_interval: 24h
  policy: after_exit
exit:
- reason: no_longer_matches
  when: customer.traits.email.matches('(?i)example\\.com')
- as: goal
  event: subscribed
goal:
  event: subscribed
  within: 336h
steps:
- id: hello
  name: Hello
  message:
    channel: email
    template: trial-follow-up-hello
    vars:
      first_name: customer.traits.first_name
      seats: context.seats
- id: invited-somebody
  name: Invited somebody
  wait_for:
    branches:
    - event: member invited
      then: plan
    - then: plan
      when: customer.traits.members > 1.0
    on_timeout: office-hours
    timeout: 36h
- id: plan
  name: Plan
  branch:
    cases:
    - then: tell-the-crm
      when: customer.traits.plan == 'team' || customer.traits.plan == 'pro'
    - then: half
      when: customer.traits['$initial_referrer'].matches('(?i)news')
    else: exit
- id: tell-the-crm
  name: Tell the CRM
  call:
    body:
      seats: context.seats
      stage:
        value: trial
    method: POST
    params:
      crm_id: customer.traits.crm_id
    timeout: 1m
    url: https://crm.example.com/people/{crm_id}
  next: exit
- id: half
  name: Half
  split:
    experiment: trial-follow-up/half
    variants:
    - id: A
      then: a-day
      weight: 0.5
    - id: B
      then: exit
      weight: 0.5
- id: a-day
  name: A day
  delay:
    for: 24h
  next: exit
- id: office-hours
  name: Office hours
  time_window:
    days:
    - mon..fri
    from: 09:00
    timezone: Europe/Berlin
    to: "17:00"
- id: text
  name: Text
  message:
    channel: sms
    on_failed: exit
    template: trial-follow-up-text
    vars:
      first_name: customer.traits.first_name
- id: exit
  name: Exit
  exit: all_done
