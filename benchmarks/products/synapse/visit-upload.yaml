# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:8008
login:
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
  - send: POST /_matrix/media/v3/upload
    headers:
      authorization: Bearer {{token}}
      content-type: text/plain
    body: '{{ID}}'
    expect: {status: 200, lacks: ['"error":', '"errors":']}
    take:
      localhost_id: {pattern: 'localhost/([\w-]+)'}
read:
  - send: GET /_matrix/client/v1/media/download/localhost/{{localhost_id}}
    headers:
      authorization: Bearer {{token}}
