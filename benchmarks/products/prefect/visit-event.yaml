# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:4200
invent:
  uuid: uuid
  time: time
write:
  - send: POST /api/events
    headers:
      accept: application/json
    json:
      - id: '{{uuid}}'
        occurred: '{{time}}'
        event: note.taken
        resource:
          prefect.resource.id: '{{ID}}'
    expect: {status: 204}
read:
  - send: POST /api/events/filter
    headers:
      accept: application/json
    json:
      filter:
        resource:
          id:
            - '{{ID}}'
    expect: {status: 200, lacks: ['"error":', '"errors":']}
