# Intercom: subscribe to `conversation.user.created` and `conversation.admin.closed`. The secret is the app's client secret.
kind: Source
id: intercom
webhook: {verify: intercom, secret: intercom}
each: body.data.item
events:
  - when: body.topic == 'conversation.user.created'
    # `user` is where versions before 2.0 of Intercom's API have the contact. The author of a conversation may be an agent.
    customer:
      - item.contacts.contacts[0].external_id
      - {trait: email, is: "item.source.author.type in ['user', 'lead', 'contact'] ? item.source.author.email : null"}
      - {trait: email, is: item.user.email}
    event: Ticket Opened
    # A notification that comes again has another body, and the same id.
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
