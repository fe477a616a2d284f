# Pipedrive, webhooks v2, for persons and deals. It does not sign: give the webhook a key with the role `ingest` as its HTTP user.
# A deal names its person by Pipedrive's id alone, so customers are named by it.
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
