# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:3000
login:
  - send: GET /
    take:
      csrf: {cookie: _csrf}
  - send: GET /user/login?redirect_to=%2F
  - send: POST /user/login
    form:
      _csrf: '{{csrf}}'
      user_name: tester
      password: ${VISIT_PASSWORD}
    expect: {status: 303, to: /}
  - send: GET /
    take:
      csrf_2: {pattern: "csrfToken: '([\\w-]+)"}
write:
  - send: POST /tester/notes/issues/new
    headers:
      x-csrf-token: '{{csrf_2}}'
    multipart:
      _csrf: '{{csrf_2}}'
      title: The printer {{ID}} is on fire
      content: It has happened again.
      ref: ''
      search: ''
      label_ids: ''
      milestone_id: '0'
      project_id: '0'
      assignee_ids: ''
      redirect_after_creation: ''
    expect: {status: 200, lacks: ['"error":', '"errors":']}
    take:
      redirect: {json: redirect}
  - send: POST /-/fetch-redirect
    form:
      redirect: '{{redirect}}'
    expect: {status: 303, to: /tester/notes/issues/*}
read:
  - send: GET {{redirect}}
pages:
  - send: GET /
    expect: {shows: ['tester - Dashboard - Gitea: Git with a cup of tea']}
  - send: GET /tester/notes
    expect: {shows: [notes]}
  - send: GET /tester/notes/issues
    expect: {shows: ['Issues - notes - Gitea: Git with a cup of tea']}
