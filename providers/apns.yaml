# Apple Push Notification service:
# https://developer.apple.com/documentation/usernotifications/sending-notification-requests-to-apns
#
# Set `key_file` to the path of the `.p8` file, and `topic` to the app's bundle id.
# For development builds, set `endpoint = "https://api.sandbox.push.apple.com"`.
channel: push
platforms: [ios, ipados]
needs: [key, key_id, team_id, topic]
request:
  post: "https://api.push.apple.com/3/device/{{ to }}"
  auth: {apns: {key: key, key_id: key_id, team_id: team_id}}
  headers: {apns-topic: "{{ topic }}", apns-push-type: alert, apns-id: "{{ uuid }}", apns-expiration: "{{ deadline }}"}
  json:
    aps: {alert: {title: "{{ title }}", body: "{{ body }}"}}
    data: "{{ data }}"
answers:
  - {when: status == 200, accepted: "headers['apns-id']"}
  # A 410 invalidates the token only if the app has not registered it again since. `BadDeviceToken` never invalidates
  # it, because APNs also returns that error when the wrong environment is used.
  - {when: status == 410 && body.timestamp > device.seen_ms, address_is_bad: body.reason}
  - {when: "status == 403 || body.reason in ['BadTopic', 'MissingTopic', 'TopicDisallowed']", our_fault: body.reason}
  - {when: "body.reason == 'TooManyRequests'", postponed: body.reason}
  - {when: status == 429, throttled: true}
  - {when: "body.reason in ['IdleTimeout', 'ServiceUnavailable', 'Shutdown']", retry: body.reason}
  - {when: "status in [400, 404, 410, 413] && has(body.reason)", refused: body.reason}
  - {when: status >= 500, unknown: true}
