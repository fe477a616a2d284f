# Firebase Cloud Messaging, HTTP v1: https://firebase.google.com/docs/cloud-messaging/send/v1-api
#
# Set `service_account_file` to the path of the service account's JSON key file. If your iOS app uses Firebase tokens,
# add `ios` to `platforms`.
channel: push
platforms: [android]
needs: [project, service_account]
reserved_data: [from, message_type, "google*", "gcm*"]
request:
  post: "https://fcm.googleapis.com/v1/projects/{{ project }}/messages:send"
  auth: {google: {key: service_account, scope: "https://www.googleapis.com/auth/firebase.messaging"}}
  json:
    message:
      token: "{{ to }}"
      notification: {title: "{{ title }}", body: "{{ body }}"}
      data: "{{ data_texts }}"
      # FCM refuses a time to live of more than four weeks.
      android: {ttl: "{{ seconds_to_deadline < 2419200 ? seconds_to_deadline : 2419200 }}s"}
      apns: {headers: {apns-expiration: "{{ deadline != null ? string(deadline) : null }}"}}
answers:
  - {when: status == 200, accepted: body.name}
  # Only `UNREGISTERED` invalidates a token: `INVALID_ARGUMENT` may refer to the message, and a plain 404 to the
  # project.
  - {when: "body.error.details.exists(one, has(one.errorCode) && one.errorCode == 'UNREGISTERED')", address_is_bad: body.error.message}
  - when: body.error.details.exists(one, has(one.errorCode) && one.errorCode in ['SENDER_ID_MISMATCH', 'THIRD_PARTY_AUTH_ERROR'])
    refused: body.error.message
  - {when: status == 400 && has(body.error), refused: body.error.message}
  - {when: "status in [401, 403, 404]", our_fault: body.error.message}
  # The error message mentions a quota metric when the project's quota is exhausted. `QUOTA_EXCEEDED` without it may be
  # the rate limit of a single device.
  - {when: "status == 429 && body.error.message.contains('quota metric')", throttled: true, after: 60}
  - {when: "body.error.details.exists(one, has(one.errorCode) && one.errorCode == 'QUOTA_EXCEEDED')", postponed: body.error.message}
  - {when: status == 429, throttled: true, after: 60}
  - {when: "body.error.status == 'UNAVAILABLE'", retry: body.error.message}
  - {when: status >= 500, unknown: true}
