{kind: Brand, id: default, name: Kettle & Leaf, track_new_emails: {clicks: true, consent: marketing}}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Topic, id: news, default: unsubscribed}
---
{kind: Segment, id: subscribers, rule: {subscribed: news}}
---
{kind: Segment, id: buyers, rule: {did: {event: Order Completed, where: event.properties.total > 0}}}
---
{kind: Segment, id: prospects, rule: {subscribed: news}}
---
{kind: Sync, id: retarget, segment: prospects, to: ads, list: winter, purpose: marketing, fields: {email: customer.traits.email}}
---
kind: Policy
id: weekly-cap
applies_to: all
trial: {share: 0.5, goal: {event: Order Completed, within: 7d, value: event.properties.total}}
checks: [{frequency_cap: {scope: global, limit: 4, window: rolling 7d}}]
---
kind: Template
id: news
subject: New teas
utm: {source: newsletter}
view_in_browser: true
blocks:
  - text: '{{ message.journey }}: new teas for {{ customer.id }}'
  - {button: Taste them, link: 'https://shop.example/teas?message={{ message.id }}'}
---
{kind: Template, id: confirm, subject: Please confirm, text: '{{ message.journey }}: {{ message.confirm_url }}'}
---
kind: Journey
id: sign-up
category: transactional
entry: {api: true}
steps: [{id: ask, message: {channel: email, template: confirm, confirm: {purpose: marketing, topic: news, form: true}}}]
---
{kind: Template, id: hello, subject: Welcome, text: '{{ message.journey }}: to leave, visit {{ unsubscribe_url }}'}
---
kind: Journey
id: welcome
category: marketing
topic: news
purpose: marketing
entry: {segment: {enters: buyers}}
steps:
  - {id: hello, message: {channel: email, template: hello}}
  - {id: wait, delay: {for: 180d}}
  - {id: again, message: {channel: email, template: news}}
---
kind: Journey
id: cart-reminder
category: service
entry: {event: Cart Abandoned}
holdout: {share: 0.1}
goal: {revenue: true, within: 3d}
budget: {amount: 100, per: calendar month}
steps:
  - {id: wait, delay: {for: 2h}}
  - id: test
    split:
      experiment: channel
      variants: [{id: email, weight: 0.5, then: email}, {id: sms, weight: 0.5, then: sms}]
  - {id: email, message: {channel: email, template: note}, next: done}
  - {id: sms, message: {channel: sms, template: note}}
  - {id: done, exit: completed}
