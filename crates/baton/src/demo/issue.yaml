# One issue of the demo's newsletter. `newsletters.rs` replaces the words in capitals.
kind: Journey
id: ISSUE_ID
name: ISSUE_NAME
category: marketing
topic: newsletter
purpose: personalised_marketing
entry:
  schedule: {at: ISSUE_TIME, audience: {segment: subscribers}}
goal: {revenue: true, within: 7d}
steps:
  - {id: send, message: {channel: email, template: ISSUE_ID}}
---
kind: Template
id: ISSUE_ID
subject: ISSUE_NAME
text: |
  This week's records have arrived: https://shop.example/new
html: |
  {% capture body %}
    <p>This week's records have arrived. Our staff have picked their favourites:</p>
    <p><a href="https://shop.example/jazz">Jazz reissues</a></p>
    <p><a href="https://shop.example/live">Live albums</a></p>
  {% endcapture %}
  {% render "layout", title: "ISSUE_NAME", body: body, button: "See what is new", path: "new" %}
