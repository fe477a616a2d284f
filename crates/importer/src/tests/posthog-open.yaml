# Review before publishing:
# * segment cohort-12: write a `Segment` with this ID: the export has no cohorts
# * purpose marketing: a customer receives no marketing messages until you send a `Consent Changed` event with `purpose: marketing` and `status: granted`: send one for each existing consent
# * journey newsletter, step tell-us: its output variables were not converted
# * journey newsletter, step tell-us: Baton has no equivalent of `function` with `template-slack`: define this step yourself
# * journey newsletter, step trial-is-over: a condition is a placeholder: cannot convert {"key":"trial_end","operator":"is_date_before","type":"person","value":"-7d"}
# * journey newsletter, step news: the content uses `{{ variables.salutation }}`, which has no equivalent: replace it
# * journey newsletter: the export has no schedule: set `entry: {schedule: {cron: ..}}` or `{api: true}`
# * journey newsletter: `email_sending_rate_limit` was not converted: set `per_second` for the provider in the node configuration
# * topic news: customers are unsubscribed until you send a `Subscription Changed` event: send one for each existing subscriber, or set `default: subscribed` for an opt-out topic
# * channels, topics and purposes: remove any that you have already published
kind: Channel
id: email
type: email
---
kind: Topic
id: news
default: unsubscribed
---
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Template
id: newsletter-news
subject: News
text: Hello {{ variables.salutation }}
---
kind: Journey
id: newsletter
category: marketing
topic: news
purpose: marketing
entry: {}
audience:
  segment: cohort-12
steps:
- id: tell-us
  name: Tell us
- id: trial-is-over
  name: Trial is over
  branch:
    cases:
    - then: news
      when:
        expr: "? {\"key\":\"trial_end\",\"operator\":\"is_date_before\",\"type\":\"person\",\"value\":\"-7d\"}"
    else: end
- id: news
  name: News
  message:
    channel: email
    template: newsletter-news
- id: end
  exit: completed
