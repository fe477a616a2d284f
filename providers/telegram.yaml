# Telegram Bot API: https://core.telegram.org/bots/api#sendmessage
# The address is the id of a chat that the customer has begun with the bot.
channel: chat
needs: [token]
secrets: [token]
request:
  post: "https://api.telegram.org/bot{{ token }}/sendMessage"
  json: {chat_id: "{{ to }}", text: "{{ body }}"}
answers:                                  # only the description tells errors apart
  - {when: body.ok, accepted: body.result.message_id}
  - {when: "status == 429 && to.startsWith('-')", postponed: body.description}      # each group has a low limit of its own
  - {when: status == 429, throttled: true, after: body.parameters.retry_after}
  # "chat not found" does not end an address: it is also the answer to the token of another bot.
  - {when: "body.description.contains('user is deactivated')", address_is_bad: body.description}
  - {when: "body.description.contains('blocked by the user')", opted_out: body.description}
  - {when: "status in [401, 404]", our_fault: body.description}
  - {when: "status in [400, 403] && has(body.description)", refused: body.description}
  - {when: status >= 500, unknown: true}
