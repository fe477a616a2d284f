# yaml-language-server: $schema=../../docs/reference/baton.schema.json
# Every Friday, shows each reader the teas that they have viewed lately and not bought since.
kind: Journey
id: newsletter
category: marketing
topic: offers
priority: 80
entry:
  schedule: {cron: "0 9 * * fri"}
reentry: {policy: after_exit}
steps:
  - {id: issue, message: {channel: email, template: newsletter}}
---
kind: Template
id: newsletter
subject: This week in the tea room
blocks:
  - heading: Worth another look
  - products:
      catalog: teas
      recent:
        event: Product Viewed
        items: event.properties.product_id
        within: 14d
        except: {event: Order Completed, items: event.properties.products.product_id}
        fallback: [taster]
      count: 2
      currency: EUR
---
# A push message that matters less than the newsletter.
kind: Journey
id: brewing-tip
category: marketing
topic: offers
priority: 20
entry: {event: Timer Used}
reentry: {policy: after_exit, min_interval: 7d}
steps:
  - {id: tip, message: {channel: push, template: brewing_tip}}
---
kind: Template
id: brewing_tip
subject: A tip
text: Green tea likes water at 75 °C.
