# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:3000
login:
  - send: GET /
  - send: GET /login
    take:
      token: {field: csrf-token}
  - send: POST /login
    form:
      utf8: ✓
      authenticity_token: '{{token}}'
      back_url: /
      username: admin
      password: ${VISIT_PASSWORD}
      login: Login
    expect: {status: 302, to: /}
  - send: GET /projects/hotel/files/new
    take:
      csrf: {field: csrf-token}
write:
  - send: POST /uploads.js?attachment_id=1&filename={{NAME}}.txt&content_type=text%2Fplain
    headers:
      x-csrf-token: '{{csrf}}'
      x-requested-with: XMLHttpRequest
      accept: application/js
      content-type: application/octet-stream
    body: "{{ID}}\n"
    expect: {status: 200}
    take:
      token_2: {pattern: "val\\('([^\\s']+)"}
      link: {pattern: (/attachments/\d+)}
  - send: POST /projects/hotel/files
    multipart:
      utf8: ✓
      authenticity_token: '{{csrf}}'
      attachments[1][filename]: '{{NAME}}.txt'
      attachments[1][description]: ''
      attachments[1][token]: '{{token_2}}'
      attachments[dummy][file]:
        filename: ''
        type: application/octet-stream
      commit: Add
    expect: {status: 302, to: /projects/hotel/files}
read:
  - send: GET {{link}}
pages:
  - send: GET /projects
    expect: {shows: [Redmine]}
  - send: GET /projects/hotel
    expect: {shows: [Overview - Hotel - Redmine]}
  - send: GET /projects/hotel/files
    expect: {shows: [Files - Hotel - Redmine]}
