# Shopify: subscribe to `customers/create`, `customers/update`, `checkouts/create`, `orders/create` and `orders/fulfilled`.
# The secret is the app's client secret, or the one below the shop's webhooks. Shopify signs the body and not its topic.
kind: Source
id: shopify
webhook: {verify: shopify, secret: shopify}
events:
  - when: headers['x-shopify-topic'] in ['customers/create', 'customers/update']
    # Whoever has the address, or else a new customer.
    customer: [{trait: email, is: item.email}, "'shopify-' + string(item.id)"]
    timestamp: item.updated_at
    traits: {email: item.email, phone: item.phone, first_name: item.first_name, last_name: item.last_name}

  - when: headers['x-shopify-topic'] == 'checkouts/create'
    customer: [{trait: email, is: item.customer.email}, {trait: email, is: item.email}, "'shopify-' + string(item.customer.id)"]
    event: Checkout Started
    id: item.token
    timestamp: item.created_at
    properties: {checkout_id: item.token, total: double(item.total_price), currency: item.currency, url: item.abandoned_checkout_url}

  - when: headers['x-shopify-topic'] in ['orders/create', 'orders/fulfilled']
    # An order may have no `customer`.
    customer: [{trait: email, is: item.customer.email}, {trait: email, is: item.email}, "'shopify-' + string(item.customer.id)"]
    event: {expr: "headers['x-shopify-topic'] == 'orders/create' ? 'Order Completed' : 'Order Shipped'"}
    id: "headers['x-shopify-topic'] + '/' + string(item.id)"
    timestamp: item.updated_at
    traits: {email: item.customer.email}
    properties:
      # As a text: it has more digits than JavaScript keeps.
      order_id: string(item.id)
      checkout_id: item.checkout_token
      total: double(item.total_price)
      currency: item.currency
      skus: item.line_items.map(line, line.sku)
