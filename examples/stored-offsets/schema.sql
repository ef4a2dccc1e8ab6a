create table balances (account text primary key, cents bigint not null);

-- For each partition, the offset of the next payment that `balances` does not include. Only billing-stored uses it.
create table offsets (partition integer primary key, next bigint not null);
