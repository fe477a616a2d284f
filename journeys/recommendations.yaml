# yaml-language-server: $schema=../docs/reference/baton.schema.json
# The shop's records. `baton catalog upload records FILE --map stock=stock:number` adds more, and updates the stock.
kind: Catalog
id: records
items:
  gift-card: {name: A gift card, stock: 1}
---
# Records that customers order or view together.
kind: Recommender
id: also-bought
catalog: records
from:
  - {event: Order Completed, items: event.properties.products.product_id, within: 365d}
  - {event: Product Viewed, items: event.properties.product_id, within: 30d}
where: item.stock > 0
fallback: [gift-card]
---
# Try it with `baton template preview picks --customer ID`.
kind: Template
id: picks
subject: Picked for you
text: |
  {% for item in vars.picks %}* {{ item.name }}{% if item.because.name %}, because you liked {{ item.because.name }}{% endif %}
  {% endfor %}
html: |
  {% capture body %}
    {% for item in vars.picks %}<p><b>{{ item.name }}</b>{% if item.because.name %}, because you liked {{ item.because.name }}{% endif %}</p>{% endfor %}
  {% endcapture %}
  {% render "layout", title: "Picked for you", body: body %}
vars: {picks: {recommender: also-bought, count: 3}}
