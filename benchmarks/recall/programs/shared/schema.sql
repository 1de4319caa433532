CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY, cents int);
CREATE TABLE IF NOT EXISTS payment (id serial PRIMARY KEY, ref bigint, cents int);
