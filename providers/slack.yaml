# Slack: https://docs.slack.dev/reference/methods/chat.postMessage
#
# Set `token` to a bot token with the scope `chat:write`. A customer's address is a Slack user id or channel id.
channel: chat
needs: [token]
request:
  post: https://slack.com/api/chat.postMessage
  auth: {bearer: token}
  headers: {Content-Type: application/json; charset=utf-8}
  json: {channel: "{{ to }}", text: "{{ body_escaped }}", mrkdwn: false, unfurl_links: false, unfurl_media: false}
# No response marks an address as invalid, because `channel_not_found` can also mean that the bot was not invited.
answers:
  - {when: body.ok, accepted: body.ts}
  - {when: "status == 429 || body.error in ['ratelimited', 'rate_limited']", throttled: true}
  - when: >-
      body.error in ['not_authed', 'invalid_auth', 'token_expired', 'token_revoked', 'account_inactive', 'missing_scope',
      'not_allowed_token_type', 'team_access_not_granted', 'message_limit_exceeded']
    our_fault: body.error
  - {when: "body.error in ['service_unavailable', 'request_timeout', 'org_login_required', 'team_added_to_org']", retry: body.error}
  - {when: "status >= 500 || body.error in ['internal_error', 'fatal_error']", unknown: true}
  - {when: has(body.error), refused: body.error}
