# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:5232
basic_auth: tester:${VISIT_PASSWORD}
write:
  - send: PUT /tester/work/{{ID}}.ics
    headers:
      content-type: application/x-www-form-urlencoded
    body: "BEGIN:VCALENDAR\r\nBEGIN:VTODO\r\nUID:{{ID}}\r\nSUMMARY:{{ID}}\r\nEND:VTODO\r\nEND:VCALENDAR\r\n"
    expect: {status: 201}
read:
  - send: GET /tester/work/{{ID}}.ics
