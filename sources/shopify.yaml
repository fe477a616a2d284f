# yaml-language-server: $schema=../docs/reference/baton.schema.json

# Shopify: subscribe the webhook to `customers/create`, `customers/update`, `checkouts/create`, `checkouts/update`,
# `orders/create`, `orders/fulfilled`, `customers_email_marketing_consent/update` and, for SMS,
# `customers_marketing_consent/update`. The signing secret is the app's client secret, or the secret shown below the
# shop's list of webhooks. Shopify's signature covers the body but not the topic.
#
# Consent is recorded for the purposes `personalised_marketing` (email) and `sms_marketing`; replace these with the ids
# of your own purposes. It is read only from Shopify's customer record. The checkbox in a checkout does not grant
# consent, because the buyer can still untick it.
#
# Limitations: this source recognises a former guest only by email address. `baton customer merge` joins duplicates.
# * If Shopify identifies the buyer at the same moment as a guest checkout, or first identifies them with a different
#   address, the guest remains as a second customer whose checkout stays open. Orders and opt-ins go to `shopify-ID`,
#   and opt-outs go to every customer who has the address.
# * A former guest who changes their address in Shopify becomes a new customer. The old customer keeps the old address
#   and its consent, and later opt-outs do not reach it, so add that address to the suppression list.
kind: Source
id: shopify
webhook: {verify: shopify, secret: shopify}
events:
  - when: headers['x-shopify-topic'] in ['customers/create', 'customers/update']
    # Use the customer who has this email address, or else create a new one.
    customer: [{trait: email, is: item.email}, "'shopify-' + string(item.id)"]
    timestamp: item.updated_at
    traits: {email: item.email, phone: item.phone, first_name: item.first_name, last_name: item.last_name}

  # A checkout starts once, with the first request that identifies the buyer. That request is often an update.
  - when: >-
      headers['x-shopify-topic'] in ['checkouts/create', 'checkouts/update'] &&
      (size(item.email) > 0 || has(item.customer.id)) && (!has(item.completed_at) || item.completed_at == null)
    # A guest has no `customer`, so the customer id is derived from the checkout. Later requests find the guest by email
    # address.
    customer: &shopper
      - {trait: email, is: item.customer.email}
      - {trait: email, is: item.email}
      - "'shopify-' + string(item.customer.id)"
      - "'shopify-guest-' + item.token"
    event: Checkout Started
    id: item.token
    timestamp: item.updated_at
    traits: &address
      email: "has(item.customer.email) && item.customer.email != null ? item.customer.email : item.email != '' ? item.email : null"
    properties: {checkout_id: item.token, total: double(item.total_price), currency: item.currency, url: item.abandoned_checkout_url}

  - when: headers['x-shopify-topic'] in ['orders/create', 'orders/fulfilled']
    customer:
      - {trait: email, is: item.customer.email}
      - {trait: email, is: item.email}
      - "'shopify-' + string(item.customer.id)"
      - "'shopify-guest-' + item.checkout_token"
      - "size(item.email) > 0 ? 'shopify-guest-' + string(item.id) : null"
    event: {expr: "headers['x-shopify-topic'] == 'orders/create' ? 'Order Completed' : 'Order Shipped'"}
    id: "headers['x-shopify-topic'] + '/' + string(item.id)"
    timestamp: item.updated_at
    traits: *address
    properties:
      # Stored as a string, because the id has more digits than a JavaScript number can represent.
      order_id: string(item.id)
      checkout_id: item.checkout_token
      total: double(item.total_price)
      currency: item.currency
      skus: item.line_items.map(line, line.sku)

  # The buyer may correct the address after the checkout has started.
  - when: headers['x-shopify-topic'] == 'checkouts/update' && (size(item.email) > 0 || size(item.customer.email) > 0)
    customer: *shopper
    timestamp: item.updated_at
    traits: *address

  # Older API versions also include consent in `customers/create` and `customers/update`.
  # `not_subscribed` means that the customer never subscribed in Shopify, so it does not withdraw consent that was given
  # elsewhere. A subscription without a timestamp is ignored, because it would override any later opt-out.
  - when: >-
      item.email_marketing_consent.state in ['unsubscribed', 'pending', 'redacted'] ||
      item.email_marketing_consent.state == 'subscribed' && size(item.email_marketing_consent.consent_updated_at) > 0
    customer:
      - {trait: email, is: item.email_address}
      - {trait: email, is: item.email}
      - "'shopify-' + string(has(item.customer_id) ? item.customer_id : item.id)"
    event: Consent Changed
    timestamp: item.email_marketing_consent.consent_updated_at
    traits: {email: item.email_address}
    properties:
      purpose: {value: personalised_marketing}
      status: "item.email_marketing_consent.state == 'subscribed' ? 'granted' : 'denied'"
      source: {value: shopify}

  - when: >-
      item.sms_marketing_consent.state in ['unsubscribed', 'pending', 'redacted'] ||
      item.sms_marketing_consent.state == 'subscribed' && size(item.sms_marketing_consent.consent_updated_at) > 0
    customer: [{trait: phone, is: item.phone}, {trait: email, is: item.email}, "'shopify-' + string(item.id)"]
    event: Consent Changed
    timestamp: item.sms_marketing_consent.consent_updated_at
    traits: {phone: item.phone}
    properties:
      purpose: {value: sms_marketing}
      status: "item.sms_marketing_consent.state == 'subscribed' ? 'granted' : 'denied'"
      source: {value: shopify}
