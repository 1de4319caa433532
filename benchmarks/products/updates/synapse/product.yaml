name: Synapse
store: PostgreSQL
old: {version: 1.98.0, as_of: "2023-12-20", packages: [matrix-synapse==1.98.0, psycopg2-binary]}
new: {version: 1.163.2, as_of: "2027-01-01", packages: [matrix-synapse==1.163.2, psycopg2-binary]}
migration: Applying (?:engine-specific )?schema \d+/|:run_upgrade
front: synapse
ready: curl localhost:8008/health
install:
  visitor: |
    api=localhost:8008/_matrix/client/v3
    token=$$(curl --json '{"username": "tester", "password": "correct-horse", "auth": {"type": "m.login.dummy"}}' \
      $$api/register | grep -oP '(?<="access_token":")[^"]+') &&
      curl -H "Authorization: Bearer $$token" --json '{"room_alias_name": "notes"}' $$api/createRoom
commands:
  prepare: |
    api=localhost:8008/_matrix/client/v3
    curl --retry 3 $$api/directory/room/%23notes:localhost | grep -oP '(?<="room_id":")[^"]+' >room &&
      curl --json '{"type": "m.login.password", "user": "tester", "password": "correct-horse"}' $$api/login |
      grep -oP '(?<="access_token":")[^"]+'
  write:
    visitor/message: |
      curl -H "Authorization: Bearer $$PREPARED" -X PUT --json "{\"msgtype\": \"m.text\", \"body\": \"$$ID\"}" \
        "localhost:8008/_matrix/client/v3/rooms/$$(<room)/send/m.room.message/$$ID" | grep -oP '(?<="event_id":")[^"]+'
    visitor/upload: |
      curl -H "Authorization: Bearer $$PREPARED" -H 'Content-Type: text/plain' -d $$ID \
        localhost:8008/_matrix/media/v3/upload | grep -oP '(?<=mxc://)[^"]+'
  read:
    visitor/message: |
      curl -H "Authorization: Bearer $$PREPARED" "localhost:8008/_matrix/client/v3/rooms/$$(<room)/event/$$WRITTEN"
    visitor/upload: |
      # The address for downloads has changed between the two versions.
      for api in client/v1/media media/v3; do
        curl -H "Authorization: Bearer $$PREPARED" "localhost:8008/_matrix/$$api/download/$$WRITTEN" && break
      done
