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
  - send: GET /tester/notes/_upload/main/
    take:
      branch_name: {field: new_branch_name}
      last_commit: {field: last_commit}
  - send: POST /tester/notes/upload-file
    headers:
      x-csrf-token: '{{csrf_2}}'
      x-requested-with: XMLHttpRequest
      accept: application/json
    multipart:
      file:
        filename: '{{NAME}}.txt'
        type: text/plain
        content: "{{ID}}\n"
    expect: {status: 200, lacks: ['"error":', '"errors":']}
    take:
      files: {json: uuid}
  - send: POST /tester/notes/_upload/main/
    headers:
      x-csrf-token: '{{csrf_2}}'
    multipart:
      _csrf: '{{csrf_2}}'
      tree_path: ''
      files: '{{files}}'
      commit_summary: ''
      commit_message: ''
      commit_choice: direct
      new_branch_name: '{{branch_name}}'
      last_commit: '{{last_commit}}'
    expect: {status: 200, lacks: ['"error":', '"errors":']}
read:
  - send: GET /tester/notes/src/branch/main/{{NAME}}.txt
pages:
  - send: GET /
    expect: {shows: ['tester - Dashboard - Gitea: Git with a cup of tea']}
  - send: GET /tester/notes
    expect: {shows: [notes]}
  - send: GET /tester/notes/_upload/main/
    expect: {shows: ['tester/notes - notes - Gitea: Git with a cup of tea']}
