kind: Template
id: new
text: "We have news for you.{% if unsubscribe_url %} Unsubscribe: {{ unsubscribe_url }}{% endif %}"
