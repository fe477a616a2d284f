# Telegram Bot API: https://core.telegram.org/bots/api#sendmessage
#
# A customer's address is the id of a chat that they have started with the bot.
channel: chat
needs: [token]
secrets: [token]
request:
  post: "https://api.telegram.org/bot{{ token }}/sendMessage"
  json: {chat_id: "{{ to }}", text: "{{ body }}"}
# Errors can be distinguished only by their description.
answers:
  - {when: body.ok, accepted: body.result.message_id}
  # Each group chat has its own low rate limit, so a 429 for a group postpones only that message.
  - {when: "status == 429 && to.startsWith('-')", postponed: body.description}
  - {when: status == 429, throttled: true, after: body.parameters.retry_after}
  # "chat not found" does not mark the address as invalid, because Telegram also returns it for another bot's token.
  - {when: "body.description.contains('user is deactivated')", address_is_bad: body.description}
  - {when: "body.description.contains('blocked by the user')", opted_out: body.description}
  - {when: "status in [401, 404]", our_fault: body.description}
  - {when: "status in [400, 403] && has(body.description)", refused: body.description}
  - {when: status >= 500, unknown: true}
