-- For totals.py and balances.py. Only their fixes store the payments.
create table balances (account text primary key, total integer not null);
create table payments (id text primary key, account text not null, amount integer not null);

-- For shipping.py.
create table orders (id text primary key, item text, paid boolean not null default false);
