CREATE OR REPLACE VIEW contributions_history AS FROM read_ndjson('LOCATION/contributions/*.jsonl.gz', columns = {
  customer_id: 'VARCHAR', number: 'BIGINT', time: 'TIMESTAMPTZ',
  kind: 'VARCHAR', occurred_at: 'TIMESTAMPTZ', conversions: 'DOUBLE', value: 'DOUBLE', journey: 'VARCHAR',
  journey_version: 'BIGINT', enrolment_id: 'VARCHAR', message_id: 'VARCHAR', policy: 'VARCHAR', design: 'VARCHAR',
  cohort: 'VARCHAR', arm: 'VARCHAR'
});

CREATE OR REPLACE VIEW contributions AS FROM contributions_history AS version
WHERE NOT EXISTS (FROM changes WHERE kind = 'erased' AND customer_id = version.customer_id AND time >= version.time)
QUALIFY rank() OVER (PARTITION BY customer_id ORDER BY time DESC, number DESC) = 1 AND kind != 'none';
