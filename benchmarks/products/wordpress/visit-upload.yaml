# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost
login:
  - send: GET /wp-login.php?redirect_to=http:%2F%2Flocalhost%2Fwp-admin%2Findex.php&reauth=1
  - send: POST /wp-login.php
    form:
      log: tester
      pwd: ${VISIT_PASSWORD}
      wp-submit: Log In
      redirect_to: http://localhost/wp-admin/index.php
      testcookie: '1'
    expect: {status: 302, to: /wp-admin/index.php}
  - send: GET /wp-admin/index.php
  - send: GET /wp-admin/upload.php
    take:
      token: {pattern: '_wpnonce":"([\w-]+)'}
write:
  - send: POST /wp-admin/async-upload.php
    multipart:
      name: '{{NAME}}.txt'
      action: upload-attachment
      _wpnonce: '{{token}}'
      async-upload:
        filename: '{{NAME}}.txt'
        type: text/plain
        content: "{{ID}}\n"
    expect: {status: 200, shows: ['"success":true']}
    take:
      link: {json: data.url}
read:
  - send: GET {{link}}
pages:
  - send: GET /wp-admin/index.php
    expect: {shows: [Dashboard]}
