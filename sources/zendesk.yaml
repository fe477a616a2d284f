# Zendesk: the secret is the webhook's signing secret.
kind: Source
id: zendesk
webhook: {verify: zendesk, secret: zendesk}
events:
  # A webhook that is subscribed to ticket events. They name the requester by Zendesk's id alone, so this suits customers with such ids.
  - when: item.type == 'zen:event-type:ticket.created'
    customer: "'zendesk-' + item.detail.requester_id"
    event: Ticket Opened
    id: item.id
    timestamp: item.time
    properties: {ticket_id: item.detail.id, severity: item.detail.priority}

  - when: item.type == 'zen:event-type:ticket.status_changed' && item.event.current in ['SOLVED', 'CLOSED']
    customer: "'zendesk-' + item.detail.requester_id"
    event: Ticket Resolved
    id: item.id
    timestamp: item.time
    properties: {ticket_id: item.detail.id}

  # A webhook of a trigger can name the requester as you know them. Give it this body:
  #   {"ticket_id": "{{ticket.id}}", "status": "{{ticket.status}}", "updated_at": "{{ticket.updated_at_with_timestamp}}",
  #    "user_id": "{{ticket.requester.external_id}}", "email": "{{ticket.requester.email}}"}
  - when: has(item.ticket_id)
    customer: [item.user_id, {trait: email, is: item.email}]
    event: {expr: "item.status in ['Solved', 'Closed'] ? 'Ticket Resolved' : 'Ticket Opened'"}
    timestamp: item.updated_at
    properties: {ticket_id: item.ticket_id}
