name: Prefect
version: 3.9.4
front: server
ready: curl localhost:4200/api/work_pools/local-pool
commands:
  write:
    visitor/event: |
      id=$$(cat /proc/sys/kernel/random/uuid) now=$$(date -u +%FT%TZ)
      curl --json "[{\"id\": \"$$id\", \"occurred\": \"$$now\", \"event\": \"note.taken\", \"resource\": {\"prefect.resource.id\": \"$$ID\"}}]" \
        localhost:4200/api/events
  read:
    visitor/event: |
      curl --json "{\"filter\": {\"resource\": {\"id\": [\"$$ID\"]}}}" localhost:4200/api/events/filter
state:
  postgres: |
    psql -U prefect -Atc "select count(*) || ' listeners' from pg_stat_activity where query like 'LISTEN%'"
  redis: |
    echo "$(redis-cli xadd by-hand "*" event 1 >/dev/null; redis-cli xlen by-hand) messages, after one was added"
