# yaml-language-server: $schema=../../docs/reference/baton.schema.json
# Hands a frustrated customer over to an agent, and asks afterwards how easy it was.
{kind: Channel, id: sms, type: sms}
---
kind: Classifier
id: tone
events: [Message Received, Survey Answered]
text: [event.properties.text, event.properties.comment]
labels:
  urgent: {words: [asap, urgent, not working]}
  frustrated:
    words: [fed up, useless]
    description: This is terrible and stupid, I am angry and fed up.
---
kind: Journey
id: step-in
category: service
entry: {event: Message Received, where: "'frustrated' in event.labels.tone"}
steps:
  - {id: person, escalate: {to: care, pause: non_transactional, until: 7d}}
---
kind: Journey
id: follow-up
category: service
entry: {event: Conversation Closed, where: event.properties.replied}
steps:
  - id: survey
    message: {channel: sms, template: effort, ask: {question: effort, scale: [1, 5]}}
---
{kind: Template, id: effort, text: 'How easy was it to get help? Reply with 1 (hard) to 5 (easy).'}
