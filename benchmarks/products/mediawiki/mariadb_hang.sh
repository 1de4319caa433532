#!/usr/bin/env bash
# One flipped bit in one table makes all of MariaDB hang. This shows it without straybit:
#
#     docker run --rm --interactive --network none --user mysql --entrypoint bash IMAGE <mariadb_hang.sh
#
# The exit code is 1 if the server hangs, and 0 if not.
set -euo pipefail
cd "$(mktemp -d)"
PAGE_BYTES=16384

sql() {
    timeout 10 mariadb --no-defaults --socket="$PWD/socket" --skip-column-names --execute "$1"
}

start() {
    mariadbd --no-defaults --datadir="$PWD/data" --socket="$PWD/socket" --skip-grant-tables 2>>log &
    until sql 'DO 1' 2>/dev/null; do sleep 0.2; done
}

insert() {
    sql "INSERT INTO test.notes VALUES ($1, concat('note-$1-', repeat('x', 1000)))"
}

mariadb-install-db --no-defaults --datadir="$PWD/data" >log
start
sql 'CREATE TABLE test.notes (id int PRIMARY KEY, note text); CREATE TABLE test.other (id int)'
for id in $(seq 30); do insert "$id"; done
sql SHUTDOWN
wait

# Note 15 is on the page before the last one, which the next split of a page has to read.
offset=$(grep --text --byte-offset --only-matching note-15- data/test/notes.ibd | tail -n 1 | cut -d: -f1)
printf o | dd of=data/test/notes.ibd bs=1 seek="$offset" conv=notrunc status=none
echo "One bit is flipped in page $((offset / PAGE_BYTES))."

start
sql 'SELECT count(*) FROM test.notes' || true
for id in $(seq 31 60); do
    insert "$id" || { echo "Insert $id has failed with the exit code $?; 124 means a timeout."; break; }
done
sql 'INSERT INTO test.other VALUES (1)' || { echo "A write to another table fails, too."; exit 1; }
echo "The other table still works."
