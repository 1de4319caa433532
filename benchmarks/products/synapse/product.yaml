name: Synapse
version: 1.163.2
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
      curl -H "Authorization: Bearer $$PREPARED" "localhost:8008/_matrix/client/v1/media/download/$$WRITTEN"
