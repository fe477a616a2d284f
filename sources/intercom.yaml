# yaml-language-server: $schema=../docs/reference/baton.schema.json

# Intercom: subscribe the webhook to `conversation.user.created` and `conversation.admin.closed`. The signing secret is
# the app's client secret.
kind: Source
id: intercom
webhook: {verify: intercom, secret: intercom}
each: body.data.item
events:
  - when: body.topic == 'conversation.user.created'
    # Before version 2.0 of Intercom's API, the contact is in `user`. The author's type is checked because the author of
    # a conversation may be an agent.
    customer:
      - item.contacts.contacts[0].external_id
      - {trait: email, is: "item.source.author.type in ['user', 'lead', 'contact'] ? item.source.author.email : null"}
      - {trait: email, is: item.user.email}
    event: Ticket Opened
    # A redelivered notification has a different body but the same id.
    id: body.id
    timestamp: body.created_at
    properties: {ticket_id: item.id}

  - when: body.topic == 'conversation.admin.closed'
    customer:
      - item.contacts.contacts[0].external_id
      - {trait: email, is: "item.source.author.type in ['user', 'lead', 'contact'] ? item.source.author.email : null"}
      - {trait: email, is: item.user.email}
    event: Ticket Resolved
    id: body.id
    timestamp: body.created_at
    properties: {ticket_id: item.id}
