# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost:3000
login:
  - send: GET /
    headers:
      accept: text/html,*/*
  - send: GET /login
    headers:
      accept: text/html,*/*
      referer: http://localhost:3000/
    take:
      token: {field: csrf-token}
  - send: POST /login
    headers:
      origin: http://localhost:3000
      accept: text/html,*/*
      referer: http://localhost:3000/login
    form:
      utf8: ✓
      authenticity_token: '{{token}}'
      back_url: /
      username: admin
      password: ${VISIT_PASSWORD}
      login: Login
    expect: {status: 302, to: /}
  - send: GET /projects/hotel/issues/new
    headers:
      accept: text/html,*/*
      referer: http://localhost:3000/projects/hotel/issues
    take:
      token_2: {field: csrf-token}
write:
  - send: POST /projects/hotel/issues
    headers:
      origin: http://localhost:3000
      accept: text/html,*/*
      referer: http://localhost:3000/projects/hotel/issues/new
    multipart:
      utf8: ✓
      authenticity_token: '{{token_2}}'
      form_update_triggered_by: ''
      issue[is_private]: '0'
      issue[tracker_id]: '1'
      issue[subject]: The printer {{ID}} is on fire
      issue[description]: ''
      issue[status_id]: '1'
      was_default_status: '1'
      issue[priority_id]: '2'
      issue[assigned_to_id]: ''
      issue[parent_issue_id]: ''
      issue[start_date]: '2027-01-10'
      issue[due_date]: ''
      issue[estimated_hours]: ''
      issue[done_ratio]: '0'
      attachments[dummy][file]:
        filename: ''
        type: application/octet-stream
      issue[watcher_user_ids][]: ''
      commit: Create
    expect: {status: 302, to: /issues/*}
    take:
      link: {header: location}
read:
  - send: GET {{link}}
    headers:
      accept: text/html,*/*
      referer: http://localhost:3000/projects/hotel/issues/new
pages:
  - send: GET /projects
    headers:
      accept: text/html,*/*
      referer: http://localhost:3000/
    expect: {shows: [Redmine]}
  - send: GET /projects/hotel
    headers:
      accept: text/html,*/*
      referer: http://localhost:3000/projects
    expect: {shows: [Overview - Hotel - Redmine]}
  - send: GET /projects/hotel/issues
    headers:
      accept: text/html,*/*
      referer: http://localhost:3000/projects/hotel
    expect: {shows: [Issues - Hotel - Redmine]}
