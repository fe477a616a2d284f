{kind: Channel, id: email, type: email, providers: [gateway], cost: 0.01}
---
{kind: Channel, id: sms, type: sms, providers: [gateway], cost: 0.07}
---
{kind: Channel, id: whatsapp, type: whatsapp, providers: [gateway]}
---
{kind: Channel, id: voice, type: voice, providers: [gateway]}
---
{kind: Channel, id: push, type: push, providers: [gateway]}
---
{kind: Channel, id: chat, type: chat, trait: chat_id, providers: [gateway]}
---
{kind: Channel, id: webhook, type: webhook, providers: [gateway]}
---
{kind: Channel, id: inbox, type: inbox}
---
{kind: Catalog, id: teas}
---
kind: Revenue
id: default
event: Order Completed
value: event.properties.total
currency: EUR
refund: {event: Order Refunded, value: event.properties.total, key: event.properties.order_id}
---
kind: Source
id: carrier
webhook: {}
events: [{customer: item.customer, event: Parcel Shipped, id: item.parcel}]
---
{kind: Template, id: note, subject: From your tea shop, text: '{{ message.journey }}: thank you.'}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Order Completed}
steps: [{id: send, message: {channel: email, template: note}}]
---
{kind: Template, id: login-code, subject: Your code, text: '{{ message.journey }}: {{ context.code }}'}
---
kind: Journey
id: login-code
category: transactional
entry: {api: true, key: event.properties.idempotency_key}
sensitive: [code]
steps: [{id: send, message: {channel: email, template: login-code}}]
---
kind: Journey
id: parcel
category: transactional
entry: {event: Parcel Shipped}
steps:
  - {id: sms, message: {channel: sms, template: note}}
  - {id: whatsapp, message: {channel: whatsapp, template: note}}
  - {id: voice, message: {channel: voice, template: note}}
  - {id: push, message: {channel: push, template: note}}
  - {id: chat, message: {channel: chat, template: note}}
  - {id: webhook, message: {channel: webhook, template: note}}
  - {id: inbox, message: {channel: inbox, template: note}}
---
kind: Journey
id: waiting-list
category: service
entry: {event: [Tea Wished, Tea Sold Out]}
steps: [{id: join, list: {add: waiting, key: context.tea}}]
---
{kind: Template, id: back, subject: It is back, text: '{{ message.journey }}: {{ 8.5 | local_money: "EUR" }} on {{ now | local_date }}'}
---
kind: Journey
id: back-in-stock
category: transactional
entry: {event: Tea Restocked}
steps: [{id: send, message: {channel: email, template: back}}]
---
{kind: Values, id: default, values: {shop_url: 'https://shop.example'}}
---
{kind: EventAliases, id: default, aliases: {Order Placed: {was: Order Completed}}}
