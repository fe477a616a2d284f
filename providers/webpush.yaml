# Web Push (RFC 8030, 8291, 8292).
#
# Set `public_key` and `private_key` to your VAPID keys in base64url, as printed by `npx web-push generate-vapid-keys`.
# Set `contact` to `mailto:` followed by your email address. Your service worker receives the `json` object below.
# A push service keeps a message until its deadline, and for at most `ttl_seconds`.
channel: push
platforms: [web]
hosts: [fcm.googleapis.com, jmt17.google.com, updates.push.services.mozilla.com, "*.push.apple.com", "*.notify.windows.com"]
needs: [public_key, private_key, contact]
optional: {ttl_seconds: 86400}
request:
  post: "{{ device.endpoint }}"
  auth: {vapid: {public_key: public_key, private_key: private_key, subject: contact}}
  headers:
    TTL: "{{ deadline != null && seconds_to_deadline < int(ttl_seconds) ? seconds_to_deadline : ttl_seconds }}"
  json: {id: "{{ id }}", title: "{{ title }}", body: "{{ body }}", data: "{{ data }}"}
answers:
  - {when: "status in [201, 202]", accepted: true}
  - {when: "status in [404, 410]", address_is_bad: true}
  # Each browser has its own push service, and each subscription has its own encryption key, so an error for one
  # subscription never pauses the whole provider.
  - {when: "status in [400, 401, 403, 413]", refused: true}
  # Microsoft's push service uses 406 for throttling.
  - {when: "status in [406, 429, 503]", postponed: true}
  - {when: status >= 500, unknown: true}
