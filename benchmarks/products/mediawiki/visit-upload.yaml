# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost
invent:
  digits: digits 15
login:
  - send: GET /index.php/Main_Page
    take:
      token: {pattern: 'patrolToken":"([^\s"]+)', decode: json}
  - send: GET /index.php?title=Special:UserLogin&returnto=Main%20Page
    take:
      token_2: {field: wpLoginToken}
  - send: POST /index.php?title=Special:UserLogin&returnto=Main%20Page
    form:
      title: Special:UserLogin
      wpName: Tester
      wpPassword: ${VISIT_PASSWORD}
      wploginattempt: Log in
      wpEditToken: '{{token}}'
      authAction: login
      force: ''
      wpLoginToken: '{{token_2}}'
    expect: {status: 302, to: /index.php/Main_Page}
  - send: GET /index.php/Special:Upload
    take:
      token_3: {field: wpEditToken}
write:
  - send: POST /index.php/Special:Upload
    multipart:
      title: Special:Upload
      wpUploadFile:
        filename: '{{digits}}.txt'
        type: text/plain
        content: "{{ID}}\n"
      wpDestFile: '{{digits}}.txt'
      wpUploadDescription: ''
      wpLicense: ''
      wpWatchthis: '1'
      wpEditToken: '{{token_3}}'
      wpDestFileWarningAck: ''
      wpUpload: Upload file
    expect: {status: 302, to: /index.php/*}
    take:
      link_2: {header: location}
  - send: GET {{link_2}}
    take:
      link: {pattern: '(/images/\w+/\w+/{{digits}}\.txt)'}
read:
  - send: GET {{link}}
pages:
  - send: GET /index.php/Main_Page
    expect: {shows: [Handbook]}
  - send: GET /index.php/Special:Upload
    expect: {shows: [Upload file]}
