# A primary and a subscriber. Prints the subscriber's rows.
. "$(dirname "$0")/common.sh"
sql() { psql -h 127.0.0.1 -p "$1" -U postgres -XAtqc "$2"; }
for port in 5501 5502; do
    initdb -N -U postgres $port >/dev/null 2>&1
    postgres -D $port -p $port -k "" -c wal_level=logical 2>$port.log &
    soon "sql $port 'CREATE TABLE orders (id text PRIMARY KEY, price numeric)'"
done
proxy 5511 5501
sql 5501 "CREATE PUBLICATION shop FOR TABLE orders"
sql 5502 "CREATE SUBSCRIPTION shop CONNECTION 'host=127.0.0.1 port=5511 user=postgres' PUBLICATION shop WITH (copy_data = false)"
sql 5501 "INSERT INTO orders VALUES ('order-7', 19.99), ('last', 1)"
soon "sql 5502 'TABLE orders' | grep last"
sql 5502 "SELECT 'rows: ' || string_agg(id || ' ' || price, ', ' ORDER BY id DESC) FROM orders"
