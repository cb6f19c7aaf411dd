-- Debezium converts the values of a snapshot and those of the log with different code.
create temporary table copied as select * from orders where id < 10;
update copied set id = id + 100;
insert into orders select * from copied;
update orders set quantity = quantity + 1, paid = true where id between 10 and 29;
delete from orders where id in (10, 40);
update orders set id = 141 where id = 41;

alter table orders add coupon text, add returned date;
update orders set coupon = 'x' || id, returned = due + 14 where id between 15 and 24;

alter table orders drop legacy;
insert into orders (id, customer) values (10, 'back again');

alter table orders alter quantity type bigint;
update orders set quantity = 9007199254740993 where id in (16, 30);

alter table orders alter price type numeric(20, 4);
update orders set price = 1234567890123456.7891 where id in (17, 31);

alter table orders replica identity full;
delete from orders where id in (18, 42);

truncate carts;
insert into carts values (2, 3.5), (3, 0);
