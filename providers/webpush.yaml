# Web Push (RFC 8030, 8291, 8292). The keys are in base64url, as `npx web-push generate-vapid-keys` prints them;
# `contact` is `mailto:` and your address. The service worker gets the JSON below.
channel: push
platforms: [web]
hosts: [fcm.googleapis.com, jmt17.google.com, updates.push.services.mozilla.com, "*.push.apple.com", "*.notify.windows.com"]
needs: [public_key, private_key, contact]
optional: {ttl_seconds: 86400}
request:
  post: "{{ device.endpoint }}"
  auth: {vapid: {public_key: public_key, private_key: private_key, subject: contact}}
  headers: {TTL: "{{ ttl_seconds }}"}
  json: {id: "{{ id }}", title: "{{ title }}", body: "{{ body }}", data: "{{ data }}"}
answers:
  - {when: "status in [201, 202]", accepted: true}
  - {when: "status in [404, 410]", address_is_bad: true}
  # Each browser has its own service, and each subscription its own key: what one says pauses nobody else.
  - {when: "status in [400, 401, 403, 413]", refused: true}
  - {when: "status in [406, 429, 503]", postponed: true}      # Microsoft's service throttles with 406
  - {when: status >= 500, unknown: true}
