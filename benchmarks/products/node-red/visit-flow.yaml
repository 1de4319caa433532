# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:1880
write:
  - send: POST /flow
    headers:
      accept: application/json
    json:
      label: '{{ID}}'
      nodes: []
    expect: {status: 200, lacks: ['"error":', '"errors":']}
read:
  - send: GET /flows
