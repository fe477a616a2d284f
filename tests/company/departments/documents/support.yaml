kind: Classifier
id: tone
events: [Message Received]
text: [event.properties.text]
labels:
  angry: {words: [furious]}
  pleased: {words: [lovely]}
---
kind: Journey
id: step-in
category: service
entry: {event: Message Received, where: "'angry' in event.labels.tone"}
steps: [{id: agent, escalate: {to: care, pause: non_transactional, until: 7d}}]
---
kind: Journey
id: voucher
category: service
entry: {event: Conversation Closed}
steps:
  - {id: check, approval: {who: care, timeout: 2d}}
  - {id: send, message: {channel: email, template: note, cost: 5}}
