# yaml-language-server: $schema=../docs/reference/baton.schema.json
# Labels for what customers write. The English word lists work at once. With an embeddings endpoint, you can also give a
# label a `description`. `baton model upload tone FILE` improves on both.
kind: Classifier
id: tone
events: [Message Received, Survey Answered, Ticket Opened]
text: [event.properties.subject, event.properties.text, event.properties.comment]
labels:
  urgent:
    words: [urgent, urgently, asap, immediately, right now, right away, emergency, as soon as possible, locked out, stolen]
  frustrated:
    words: [angry, annoyed, annoying, frustrated, frustrating, furious, disappointed, disappointing, ridiculous, unacceptable,
            useless, terrible, awful, worst, hate, stupid, fed up, sick of, still waiting, never again, waste of]
  cancelling:
    words: [cancel my, close my account, delete my account, refund, money back]
---
# Customers who have written in frustration within the last three days.
kind: Segment
id: frustrated
rule: {did: {event: Message Received, where: "'frustrated' in event.labels.tone", within: 3d}}
