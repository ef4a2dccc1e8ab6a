create table invoices (
    id       serial primary key,
    order_id text not null,
    amount   integer not null
);
