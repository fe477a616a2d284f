# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Welcomes a new customer, and sends tips a few days later unless they have ordered again.
#
# Customers enter with their first order, because the demo's purchase history has no sign-ups. If your customers sign up
# before they order, use `entry: {event: Signed Up}`.
kind: Journey
id: welcome
owner: lifecycle-team
category: marketing
topic: getting_started
purpose: personalised_marketing
priority: 70
entry:
  event: Order Completed
  where: {did: {event: Order Completed, times: {exactly: 1}}}
reentry: {policy: never}
exit:
  - {when: {not: {subscribed: getting_started}}, reason: not_interested}
goal: {event: Order Completed, within: 30d, value: event.properties.total}
limits: {max_age: 60d}
steps:
  - {id: settle, delay: {for: 1h}}
  - id: hello
    message: {channel: email, template: welcome_hello, vars: {first_name: customer.traits.first_name}}
  - {id: look-around, delay: {for: 3d}}
  - {id: morning, delay: {until: {local_time: "09:30", days: [mon..fri]}}}
  - id: known
    branch:
      cases:
        - {when: {did: {event: Order Completed, times: {at_least: 2}}}, then: done}
      else: tips
  - id: tips
    message:
      channels: [app, email]
      strategy: first_reachable
      template: welcome_tips
      vars: {first_name: customer.traits.first_name}
  - {id: done, exit: welcomed}
---
kind: Template
id: welcome_hello
subject: Welcome, {{ vars.first_name }}
text: |
  Hello {{ vars.first_name }},

  thank you for your first order. Your account keeps your orders, your invoices and your wish list.
html: |
  {% capture body %}
    <p>Hello {{ vars.first_name }},</p>
    <p>Thank you for your first order. Your orders, invoices and wish list are in your account.</p>
  {% endcapture %}
  {% render "layout", title: "Welcome", body: body, button: "Open your account", path: "account" %}
vars: {first_name: {default: friend}}
---
kind: Template
id: welcome_tips
subject: Three things worth knowing
text: |
  Hello {{ vars.first_name }},

  you can return anything within 30 days, follow artists you like, and tell us at any time what you want to hear about.
html: |
  {% capture body %}
    <p>Hello {{ vars.first_name }},</p>
    <ul>
      <li>You can return anything within 30 days.</li>
      <li>You can follow the artists you like.</li>
      <li>You can choose at any time which emails you get.</li>
    </ul>
  {% endcapture %}
  {% render "layout", title: "Three tips", body: body, button: "Find your artists", path: "artists" %}
vars: {first_name: {default: there}}
