# HubSpot contacts: https://developers.hubspot.com/docs/api/crm/contacts
#
# Set `token` to a service key with the scope `crm.objects.contacts.write`. A sync's `list` is the internal name
# of a single-checkbox property, which is true for members and false for former members. Its `fields` are properties.
needs: [token]
optional: {version: 2026-09}
add:
  post: "https://api.hubapi.com/crm/objects/{{ version }}/contacts/batch/upsert"
  auth: {bearer: token}
  batch: 100
  json:
    inputs:
      - {$each: members, id: "{{ entry.key }}", idProperty: "{{ key_name }}", properties: "{{ entry.flat_properties }}"}
# A batch update may refuse `email` as its id, and an upsert would create a deleted contact again.
remove:
  patch: "https://api.hubapi.com/crm/objects/{{ version }}/contacts/{{ members[0].key }}?idProperty={{ key_name }}"
  json: {properties: "{{ members[0].properties }}"}
answers:
  - {when: status == 207, refused: "body.errors[0].message"}
  - {when: "status in [200, 201] && headers['content-type'].contains('json')", accepted: true}
  - {when: "status == 404 && action == 'remove'", accepted: true}
  - {when: "status in [401, 403]", our_fault: body.message}
  - {when: "status in [423, 429, 477]", throttled: true, after: 10}
  - {when: "status == 400 && body.message.matches('PROPERTY_DOESNT_EXIST|non-unique')", postponed: body.message}
  - {when: "status in [400, 409]", refused: body.message}
  - {when: status >= 500, unknown: true}
