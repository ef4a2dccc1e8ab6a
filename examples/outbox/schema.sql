-- The shop's tables.
create table orders (id text primary key, amount integer not null);
create table outbox (position serial primary key, payload jsonb not null);

-- Billing's table.
create table invoices (order_id text primary key, amount integer not null);
