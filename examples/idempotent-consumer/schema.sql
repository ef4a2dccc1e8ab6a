create table invoices (
    id       serial primary key,
    order_id text not null,
    amount   integer not null
);

-- The inbox: the orders that billing_idempotent.py has handled.
create table processed_orders (order_id text primary key);
