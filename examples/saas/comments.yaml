kind: Journey
id: comments
category: service
topic: comments
entry: {event: Comment Added, key: event.properties.comment_id}
exit:
  - {event: Comment Deleted, match: key, reason: deleted}
steps:
  - id: collect
    digest: {window: {fixed: 15m}}
  - id: tell
    message:
      channels: [inbox, email]
      strategy: all
      template:
        subject: 'New comments: {{ context.digest.count | local_number }}'
        text: |
          {% for comment in context.digest.items %}{{ comment.text }}
          {% endfor %}
