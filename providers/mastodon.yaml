# Mastodon: https://docs.joinmastodon.org/methods/statuses/#create
#
# Set `server` to the host name of the account's server, and `token` to an access token with the scope `write:statuses`.
# Every message becomes a post of that account. Only the profile whose address equals `account` can send one.
channel: chat
needs: [server, account, token]
optional: {visibility: public}
idempotent: 1h
request:
  post: "https://{{ server }}/api/v1/statuses"
  auth: {bearer: token}
  headers: {Idempotency-Key: "{{ id }}"}
  json: {$when: to == account, status: "{{ body }}", visibility: "{{ is_test_send ? 'direct' : visibility }}"}
answers:
  - {when: status == 200, accepted: body.id}
  - {when: "status in [401, 403]", our_fault: body.error}
  - {when: status == 429, throttled: true, after: 5}
  - {when: "status in [404, 422]", refused: body.error}
  - {when: status >= 500, unknown: true}
