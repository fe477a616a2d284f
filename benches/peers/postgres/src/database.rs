//! The tables, and the statements over them.

use tokio_postgres::{Client, NoTls};

/// The outbox is also the timers: a message is due at `fire_at`.
pub const SCHEMA: &str = "
create table if not exists events (
    message_id text primary key, customer_id text not null, name text not null, happened timestamptz not null, body jsonb not null
);
create table if not exists customers (
    id text primary key, events bigint not null, last_seen timestamptz not null, plan text
) with (fillfactor = 70);
create table if not exists outbox (
    id bigint generated always as identity primary key, fire_at timestamptz not null, number bigint not null
) with (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 1000);
create index if not exists outbox_by_time on outbox (fire_at);
";

/// What a timeline or a rule needs to find the events of a customer.
pub const INDEX: &str = "create index if not exists events_by_customer on events (customer_id, happened)";

/// Stores a batch in one commit, and returns the message ids that were new. Events and customers are written in the
/// order of their ids, so that writers cannot deadlock.
pub const INGEST: &str = "
with given as (
    select * from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::jsonb[], $6::text[], $7::bigint[], $8::timestamptz[])
        as given (message_id, customer_id, name, happened, body, plan, number, fire_at)
), taken as (
    insert into events (message_id, customer_id, name, happened, body)
    select message_id, customer_id, name, happened::timestamptz, body from given order by message_id
    on conflict do nothing returning message_id
), fresh as (
    select distinct on (message_id) * from given join taken using (message_id)
), updated as (
    insert into customers as known (id, events, last_seen, plan)
    select customer_id, count(*), max(happened::timestamptz), max(plan) from fresh group by customer_id order by customer_id
    on conflict (id) do update set events = known.events + excluded.events,
        last_seen = greatest(known.last_seen, excluded.last_seen), plan = coalesce(excluded.plan, known.plan)
), released as (
    insert into outbox (fire_at, number) select coalesce(fire_at, now()), number from fresh where number is not null
)
select message_id from taken";

/// Takes messages that are due and that no other sender has taken.
pub const DUE: &str = "
delete from outbox where id = any (array(
    select id from outbox where fire_at <= now() order by fire_at limit 200 for update skip locked
)) returning number";

/// Opens a new connection.
pub async fn connect(port: u16) -> Result<Client, tokio_postgres::Error> {
    let parameters = format!("host=127.0.0.1 port={port} user=postgres dbname=postgres");
    let (client, connection) = tokio_postgres::connect(&parameters, NoTls).await?;
    // It ends with the client.
    tokio::spawn(connection);
    Ok(client)
}
