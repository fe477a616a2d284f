{kind: Brand, id: default, name: Kettle & Leaf, track_new_emails: {clicks: true, consent: marketing}}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Topic, id: news, default: unsubscribed}
---
{kind: Segment, id: subscribers, rule: {subscribed: news}}
---
{kind: Segment, id: buyers, rule: {did: {event: Order Completed, where: event.properties.total > 0, as: orders}}}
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
  - products:
      catalog: teas
      recent: {event: Order Completed, items: event.properties.tea, within: 30d, fallback: [rooibos]}
  - {button: Taste them, link: '{{ values.shop_url }}/teas?message={{ message.id }}'}
---
{kind: Template, id: confirm, subject: Please confirm, text: '{{ message.journey }}: {{ message.confirm_url }}'}
---
kind: Journey
id: sign-up
category: transactional
entry: {api: true}
steps: [{id: ask, message: {channel: email, template: confirm, confirm: {purpose: marketing, topic: news, form: true}}}]
---
kind: Template
id: hello
subject: Welcome
text: >-
  {{ message.journey }}: order {{ context.orders }} was {{ context.cause.properties.order_id }}. Use {{ vars.code }} next
  time. To leave, visit {{ unsubscribe_url }}
vars: {code: {pool: welcome}}
---
{kind: Policy, id: news-first, applies_to: all, checks: [{look_ahead: {within: 3h, channels: [push], before: [email]}}]}
---
kind: Journey
id: brewing-tip
category: marketing
topic: news
purpose: marketing
priority: 20
entry: {event: Timer Used}
steps: [{id: send, message: {channel: push, template: note}}]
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
