create table if not exists orders (id serial primary key);
create table if not exists runs (at timestamp default now());
insert into runs default values;
