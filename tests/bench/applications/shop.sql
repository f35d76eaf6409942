-- A shop for postgraphile.js: 20 tenants, row security by a function, and 402,000 rows.
CREATE ROLE shop_user;
GRANT shop_user TO app;
SET ROLE app;
CREATE SCHEMA shop;
CREATE SCHEMA shop_private;
CREATE TABLE shop_private.login (id int PRIMARY KEY, tenant int NOT NULL);
CREATE TABLE shop.product (id int PRIMARY KEY, tenant int NOT NULL, name text NOT NULL, price int NOT NULL);
CREATE TABLE shop.sale (id serial PRIMARY KEY, tenant int NOT NULL, product_id int NOT NULL, amount int NOT NULL, state text NOT NULL);
INSERT INTO shop_private.login SELECT i, i % 20 FROM generate_series(1, 2000) i;
INSERT INTO shop.product SELECT i, i % 20, 'product ' || md5(i::text), i % 997 FROM generate_series(1, 100000) i;
INSERT INTO shop.sale (tenant, product_id, amount, state)
    SELECT i % 20, 1 + (i - 1) % 100000, i % 991, (ARRAY['open', 'paid', 'sent'])[1 + i % 3] FROM generate_series(1, 300000) i;
ALTER TABLE shop.sale ADD FOREIGN KEY (product_id) REFERENCES shop.product;
CREATE INDEX ON shop.product (tenant);
CREATE INDEX ON shop.sale (tenant, state);
CREATE INDEX ON shop.sale (product_id);

CREATE FUNCTION shop.my_tenant() RETURNS int STABLE SECURITY DEFINER LANGUAGE sql
    AS $$SELECT tenant FROM shop_private.login WHERE id = current_setting('jwt.claims.login', true)::int$$;
CREATE FUNCTION shop.search_products(word text) RETURNS SETOF shop.product STABLE LANGUAGE sql
    AS $$SELECT * FROM shop.product WHERE name ILIKE '%' || word || '%' ORDER BY price, id$$;
ALTER TABLE shop.product ENABLE ROW LEVEL SECURITY;
ALTER TABLE shop.sale ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON shop.product USING (tenant = (SELECT shop.my_tenant()));
CREATE POLICY own ON shop.sale USING (tenant = (SELECT shop.my_tenant()));
GRANT USAGE ON SCHEMA shop TO shop_user;
GRANT SELECT, INSERT ON ALL TABLES IN SCHEMA shop TO shop_user;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO shop_user;
VACUUM ANALYZE shop.product, shop.sale, shop_private.login;
