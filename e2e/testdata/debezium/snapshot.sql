-- What the database holds before Debezium starts.
create type state as enum ('new', 'paid');
create table orders (
  id int primary key, customer text not null, quantity int, small smallint, paid boolean, state state,
  price numeric(10, 2), rate numeric, weight real, distance double precision,
  due date, seen timestamp(3), placed timestamp, shipped timestamptz, opens time(3), closes time,
  token uuid, photo bytea, details jsonb, sizes int[], holidays date[], legacy text,
  note text default 'none', created timestamptz not null default '2025-06-01Z'
);
insert into orders values
  (1, 'Åse', 3, -7, true, 'paid', 19.99, 1.23456789, 0.1, 0.1, '2026-01-31', '2026-01-31 12:00:00.123', '2026-01-31 12:00:00.123456',
    '2026-01-31 12:00:00.123456+02', '08:30:00.5', '23:59:59.999999', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '\x00ff', '{"a": [1, null]}',
    '{1,NULL,3}', '{2026-12-24}', 'old');
insert into orders (id, customer, price, rate, distance, due, seen, placed, shipped, closes) values
  (2, 'nulls', null, null, null, null, null, null, null, null),
  (3, 'infinity', 99999999.99, 12345678901234567890.123456789012345678, 'infinity', 'infinity', 'infinity', 'infinity', 'infinity', '24:00'),
  (4, '-infinity', -99999999.99, -1e10, '-infinity', '-infinity', '-infinity', '-infinity', '-infinity', '00:00'),
  (5, 'before 1970', -0.01, 0, 'NaN', '1969-12-31', '1969-12-31 23:59:59.999', '1969-12-31 23:59:59.999999', '1969-12-31 23:59:59.999999Z', null),
  (6, 'far', 0, 100, 1e308, '9999-12-31', '9999-12-31 23:59:59.999', '9999-12-31 23:59:59.999999', '9999-12-31 23:59:59.999999Z', null);
insert into orders (id, customer, quantity, price, due) select i, 'c' || i, i, i / 7.0, date '2026-01-01' + i from generate_series(10, 49) i;
update orders set note = null where id in (2, 12);

create table carts (id int primary key, total numeric(6, 2));
insert into carts values (1, 1.5), (2, 2.5);
