-- check_then_insert.py
create table processed (order_id text primary key);
create table invoices (order_id text not null, total integer not null);

-- reconnect_batch.py
create table orders (order_id text primary key, amount integer not null);
