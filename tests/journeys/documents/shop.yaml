# Documents that most scenarios share: channels, consent purposes, topics and templates.
kind: Channel
id: email
type: email
providers: [relay]
---
kind: Channel
id: sms
type: sms
providers: [operator]
---
kind: Channel
id: push
type: push
providers: [apns]
---
kind: Topic
id: news
default: subscribed
---
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Template
id: other
subject: Another note
text: Another note
