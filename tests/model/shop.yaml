# The documents that all worlds share. The text of each message begins with a word that says what it is.
{kind: Channel, id: email, type: email, providers: [file]}
---
{kind: Channel, id: sms, type: sms, providers: [file]}
---
# It needs no address, so that revenue does not depend on permission.
{kind: Channel, id: app, type: webhook, providers: [file]}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Template, id: newsletter, subject: News, vars: {journey: {}}, text: '{{ vars.journey }} {{ unsubscribe_url }}'}
---
{kind: Template, id: notice, subject: Notice, vars: {journey: {}}, text: '{{ vars.journey }}'}
---
{kind: Template, id: reminder, subject: Your cart, text: reminder}
---
{kind: Template, id: confirm, subject: Confirm, text: 'confirm {{ message.confirm_url }}'}
---
kind: Journey
id: form
category: transactional
entry: {api: true}
steps:
  - {id: ask, message: {channel: email, template: confirm, confirm: {purpose: ads, topic: offers, form: true}}}
---
kind: Journey
id: welcome
category: service
entry: {event: Welcomed}
steps:
  - {id: wait, wait_for: {event: Shipped}}
  - {id: allow, consent: {add: ads}}
  - {id: subscribe, subscription: {add: offers}}
---
{kind: Journey, id: pause, category: service, entry: {event: Paused}, steps: [{id: leave, subscription: {remove: offers}}]}
---
# A help desk, which knows only email addresses.
kind: Source
id: desk
webhook: {}
events:
  - event: Subscription Changed
    customer: {trait: email, is: body.email}
    properties: {topic: "'offers'", status: "'unsubscribed'"}
