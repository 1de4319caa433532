name: Kinto
store: PostgreSQL
old:
  version: 11.2.1
  as_of: "2024-06-01" # the dependencies of its own time have no wheels for this Python
  packages:
    - kinto==11.2.1
    - --config-settings-package=kinto:--build-option=--python-tag=py3 # its own tag is not valid
    - pyramid<2
    - cornice<4
    - jsonschema<4
    - sqlalchemy<1.4
    - zope.sqlalchemy<1.2
    - psycopg2-binary
new:
  version: 26.3.3
  as_of: "2027-01-01"
  packages: [kinto==26.3.3, sqlalchemy<2.1, zope.sqlalchemy, psycopg2-binary]
migration: Migrate PostgreSQL \w+ schema from version
front: web
ready: curl localhost:8888/v1/__heartbeat__
install:
  visitor: |
    curl -X PUT --json '{"data": {"password": "correct-horse"}}' localhost:8888/v1/accounts/tester &&
      curl -u tester:correct-horse -X PUT localhost:8888/v1/buckets/blog &&
      curl -u tester:correct-horse -X PUT localhost:8888/v1/buckets/blog/collections/articles
commands:
  write:
    visitor/record: |
      curl -u tester:correct-horse -X PUT --json "{\"data\": {\"title\": \"Article $$ID\", \"likes\": $$RANDOM}}" \
        localhost:8888/v1/buckets/blog/collections/articles/records/$$ID >/dev/null
    visitor/group: |
      curl -u tester:correct-horse -X PUT --json "{\"data\": {\"members\": [\"account:$$ID\"]}}" \
        localhost:8888/v1/buckets/blog/groups/$$ID >/dev/null
  read:
    visitor/record: curl -u tester:correct-horse localhost:8888/v1/buckets/blog/collections/articles/records/$$ID
    visitor/group: curl -u tester:correct-horse localhost:8888/v1/buckets/blog/groups/$$ID
