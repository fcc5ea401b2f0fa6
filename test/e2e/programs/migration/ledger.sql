-- One transaction, so the database stays locked and its journal open through all gates.
create table entries (stage, amount);
create temp view amounts as with recursive n(i) as (select 1 union all select i + 1 from n where i < 2000) select i from n;
begin;
insert into entries select 1, i * 1 from amounts;
.shell sh gate 1
insert into entries select 2, i * 2 from amounts;
.shell sh gate 2
insert into entries select 3, i * 3 from amounts;
.shell sh gate 3
insert into entries select 4, i * 4 from amounts;
.shell sh gate 4
insert into entries select 5, i * 5 from amounts;
.shell sh gate 5
commit;
select stage, count(*), sum(amount) from entries group by stage;
pragma integrity_check;
