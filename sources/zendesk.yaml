# yaml-language-server: $schema=../docs/reference/baton.schema.json

# Zendesk: the source's secret is the webhook's signing secret.
kind: Source
id: zendesk
webhook: {verify: zendesk, secret: zendesk}
events:
  # For a webhook that is subscribed to ticket events. These events identify the requester only by Zendesk's id, so use
  # them if your customer ids are derived from that id.
  - when: item.type == 'zen:event-type:ticket.created'
    customer: "'zendesk-' + item.detail.requester_id"
    event: Ticket Opened
    id: item.id
    timestamp: item.time
    properties: {ticket_id: item.detail.id, severity: item.detail.priority}

  # Zendesk closes a solved ticket after a few days, which must not resolve the ticket a second time.
  - when: >-
      item.type == 'zen:event-type:ticket.status_changed' &&
      item.event.current in ['SOLVED', 'CLOSED'] && !(item.event.previous in ['SOLVED', 'CLOSED'])
    customer: "'zendesk-' + item.detail.requester_id"
    event: Ticket Resolved
    id: item.id
    timestamp: item.time
    properties: {ticket_id: item.detail.id}

  - when: >-
      item.type == 'zen:event-type:ticket.status_changed' &&
      item.event.previous == 'SOLVED' && item.event.current in ['NEW', 'OPEN', 'PENDING', 'HOLD']
    customer: "'zendesk-' + item.detail.requester_id"
    event: Ticket Reopened
    id: item.id
    timestamp: item.time
    properties: {ticket_id: item.detail.id, severity: item.detail.priority}

  # For a webhook that is called by a trigger, which can identify the requester by your own customer id. The request
  # does not include the previous status, so `Closed`, which normally follows `Solved`, is ignored. As a result, a
  # ticket that is closed without being solved stays open in Baton.
  #
  # Give the trigger the condition `Status changed`, or every later comment resolves the ticket again. Use this body:
  #   {"ticket_id": "{{ticket.id}}", "status": "{{ticket.status}}",
  #    "updated_at": "{{ticket.updated_at_with_timestamp}}",
  #    "user_id": "{{ticket.requester.external_id}}", "email": "{{ticket.requester.email}}"}
  - when: has(item.ticket_id) && item.status != 'Closed'
    customer: [item.user_id, {trait: email, is: item.email}]
    event: {expr: "item.status == 'Solved' ? 'Ticket Resolved' : 'Ticket Opened'"}
    timestamp: item.updated_at
    properties: {ticket_id: item.ticket_id}
