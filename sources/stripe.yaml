# yaml-language-server: $schema=../docs/reference/baton.schema.json

# Stripe: subscribe the webhook endpoint to the four event types below. The signing secret is the endpoint's `whsec_...`
# value.
# Put your customer id in `client_reference_id` of each checkout session and in `metadata.user_id` of each subscription.
# Amounts are in the currency's smallest unit, as Stripe sends them.
kind: Source
id: stripe
webhook: {verify: stripe, secret: stripe}
each: body.data.object
events:
  - when: body.type == 'checkout.session.completed'
    customer: [item.client_reference_id, {trait: email, is: item.customer_details.email}]
    event: Checkout Completed
    id: body.id
    timestamp: body.created
    properties: {checkout_id: item.id, amount: item.amount_total, currency: item.currency, payment_status: item.payment_status}

  - when: body.type in ['invoice.paid', 'invoice.payment_failed']
    customer: [item.parent.subscription_details.metadata.user_id, item.metadata.user_id, {trait: email, is: item.customer_email}]
    event: {expr: "body.type == 'invoice.paid' ? 'Invoice Paid' : 'Payment Failed'"}
    id: body.id
    timestamp: body.created
    properties: {invoice_id: item.id, amount: item.amount_due, currency: item.currency, attempts: item.attempt_count, url: item.hosted_invoice_url}

  - when: body.type == 'customer.subscription.deleted'
    customer: item.metadata.user_id
    event: Subscription Ended
    id: body.id
    timestamp: body.created
    properties: {subscription_id: item.id, reason: item.cancellation_details.reason}
