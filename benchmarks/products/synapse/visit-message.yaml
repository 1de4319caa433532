# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:8008
login:
  - send: GET /_matrix/client/v3/directory/room/%23notes:localhost
    headers:
      accept: '*/*'
    take:
      room_id: {json: room_id}
  - send: POST /_matrix/client/v3/login
    headers:
      accept: application/json
    json:
      type: m.login.password
      user: tester
      password: ${VISIT_PASSWORD}
    expect: {status: 200, lacks: ['"error":', '"errors":']}
    take:
      token: {json: access_token}
write:
  - send: PUT /_matrix/client/v3/rooms/{{room_id}}/send/m.room.message/{{ID}}
    headers:
      authorization: Bearer {{token}}
      accept: application/json
    json:
      msgtype: m.text
      body: '{{ID}}'
    expect: {status: 200, lacks: ['"error":', '"errors":']}
    take:
      event_id: {json: event_id}
read:
  - send: GET /_matrix/client/v3/rooms/{{room_id}}/event/{{event_id}}
    headers:
      accept: '*/*'
      authorization: Bearer {{token}}
