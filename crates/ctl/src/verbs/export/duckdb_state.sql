-- Each of these datasets has a view of all versions, and one of the current state without erased customers.
CREATE OR REPLACE VIEW profiles_history AS FROM read_ndjson('LOCATION/profiles/*.jsonl.gz', columns = {
  customer_id: 'VARCHAR', number: 'BIGINT', time: 'TIMESTAMPTZ',
  traits: 'VARCHAR', segments: 'VARCHAR', merged_into: 'VARCHAR'
});

CREATE OR REPLACE VIEW profiles AS FROM profiles_history AS version
WHERE NOT EXISTS (FROM changes WHERE kind = 'erased' AND customer_id = version.customer_id AND time >= version.time)
QUALIFY rank() OVER (PARTITION BY customer_id ORDER BY time DESC, number DESC) = 1;

CREATE OR REPLACE VIEW permissions_history AS FROM read_ndjson('LOCATION/permissions/*.jsonl.gz', columns = {
  customer_id: 'VARCHAR', number: 'BIGINT', time: 'TIMESTAMPTZ',
  channel: 'VARCHAR', channel_type: 'VARCHAR', address: 'VARCHAR', transactional: 'BOOLEAN', marketing: 'BOOLEAN',
  reason: 'VARCHAR', topics: 'VARCHAR', consents: 'VARCHAR', subscriptions: 'VARCHAR', paused: 'BOOLEAN'
});

CREATE OR REPLACE VIEW permissions AS FROM permissions_history AS version
WHERE NOT EXISTS (FROM changes WHERE kind = 'erased' AND customer_id = version.customer_id AND time >= version.time)
QUALIFY rank() OVER (PARTITION BY customer_id ORDER BY time DESC, number DESC) = 1;

CREATE OR REPLACE VIEW messages_history AS FROM read_ndjson('LOCATION/messages/*.jsonl.gz', columns = {
  customer_id: 'VARCHAR', number: 'BIGINT', time: 'TIMESTAMPTZ',
  message_id: 'VARCHAR', journey: 'VARCHAR', step: 'VARCHAR', enrolment_id: 'VARCHAR', channel: 'VARCHAR',
  template: 'VARCHAR', category: 'VARCHAR', topic: 'VARCHAR', purpose: 'VARCHAR', decided_at: 'TIMESTAMPTZ',
  state: 'VARCHAR', reason: 'VARCHAR', delivered: 'BOOLEAN', opened: 'BOOLEAN', clicked: 'BOOLEAN',
  bounced: 'BOOLEAN', complained: 'BOOLEAN', unsubscribed: 'BOOLEAN'
});

CREATE OR REPLACE VIEW messages AS FROM messages_history AS version
WHERE NOT EXISTS (FROM changes WHERE kind = 'erased' AND customer_id = version.customer_id AND time >= version.time)
QUALIFY row_number() OVER (PARTITION BY message_id
  ORDER BY customer_id IN (SELECT alias FROM changes WHERE kind = 'merged'), time DESC, number DESC) = 1;
