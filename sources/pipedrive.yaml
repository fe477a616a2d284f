# yaml-language-server: $schema=../docs/reference/baton.schema.json

# Pipedrive webhooks v2, for persons and deals. Pipedrive does not sign its requests, so set the webhook's HTTP user to
# an API key with the `ingest` role.
# A deal refers to its person only by Pipedrive's id, so customer ids are derived from that id.
kind: Source
id: pipedrive
webhook: {}
events:
  - when: item.meta.entity == 'person' && item.meta.action in ['create', 'change']
    customer: "'pipedrive-' + string(item.data.id)"
    id: item.meta.id
    timestamp: item.meta.timestamp
    traits:
      first_name: item.data.first_name
      last_name: item.data.last_name
      email: item.data.emails[0].value
      phone: item.data.phones[0].value

  - when: item.meta.entity == 'deal' && item.meta.action in ['create', 'change']
    customer: "'pipedrive-' + string(item.data.person_id)"
    event: {expr: "item.meta.action == 'create' ? 'Deal Created' : 'Deal Changed'"}
    id: item.meta.id
    timestamp: item.meta.timestamp
    properties: {deal_id: item.data.id, status: item.data.status, stage_id: item.data.stage_id, amount: item.data.value, currency: item.data.currency}
