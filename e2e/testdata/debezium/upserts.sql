-- Two more tables, and a procedure that changes them at random.
-- An update that leaves a TOASTed value alone sends a placeholder for it.
create table articles (id int primary key, quantity int, story text, photo bytea);
alter table articles alter story set storage external, alter photo set storage external;
insert into articles select i, 0, repeat(md5(i::text), 500), decode(repeat(md5(i::text), 500), 'hex') from generate_series(1, 10) i;

create table accounts (id int primary key, quantity int);
insert into accounts select i, 0 from generate_series(1, 500) i;
create sequence account_ids start 1000;

create procedure churn() language sql as $$
  update accounts set quantity = quantity + 1 where random() < 0.1;
  delete from accounts where random() < 0.02;
  update accounts set id = nextval('account_ids') where random() < 0.01;
  insert into accounts select i, -1 from generate_series(1, 500) i where random() < 0.05 on conflict do nothing;
  update articles set quantity = quantity + 1 where random() < 0.3;
  update articles set story = repeat(md5(random()::text), 500) where random() < 0.05;
  -- The new key's event has placeholders too, and may be in another partition than the old key's.
  update articles set id = nextval('account_ids') where id = (select min(id) from articles) or random() < 0.2;
$$;
