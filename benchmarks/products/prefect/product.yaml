name: Prefect
version: 3.9.4
front: server
ready: curl localhost:4200/api/work_pools/local-pool
install:
  worker: python3 notes.py
commands:
  prepare: |
    curl --retry 3 localhost:4200/api/deployments/name/note/notes | python3 -c 'import json; print(json.load(open(0))["id"])'
  write:
    visitor/run: |
      curl --json "{\"name\": \"$$ID\"}" "localhost:4200/api/deployments/$$PREPARED/create_flow_run" >/dev/null
  read:
    visitor/run: |
      curl --json '{"flow_runs": {"state": {"type": {"any_": ["COMPLETED"]}}}}' localhost:4200/api/flow_runs/filter
state:
  postgres: |
    psql -U prefect -Atc "select count(*) || ' listeners' from pg_stat_activity where query like 'LISTEN%'"
  redis: |
    echo "$(redis-cli xadd by-hand "*" event 1 >/dev/null; redis-cli xlen by-hand) messages, after one was added"
