# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
format: 1
address: http://localhost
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
write:
  - send: GET /index.php?title={{NAME}}&action=edit&redlink=1
    take:
      wpautosummary: {field: wpAutoSummary}
      token_3: {field: wpEditToken}
  - send: POST /index.php?title={{NAME}}&action=submit
    multipart:
      wpUnicodeCheck: ℳ𝒲♥𝓊𝓃𝒾𝒸ℴ𝒹ℯ
      wpAntispam: ''
      wpSection: ''
      wpStarttime: '20270110015936'
      wpEdittime: '20270110015936'
      editRevId: '0'
      wpScrolltop: ''
      wpAutoSummary: '{{wpautosummary}}'
      oldid: '0'
      parentRevId: '0'
      format: text/x-wiki
      model: wikitext
      wpTextbox1: We open at nine, says {{ID}}.
      wpSummary: ''
      wpWatchthis: ''
      wpSave: Save page
      wpEditToken: '{{token_3}}'
      mode: text
      wpUltimateParam: '1'
    expect: {status: 302, to: /index.php/*}
    take:
      link: {header: location}
read:
  - send: GET {{link}}
pages:
  - send: GET /index.php/Main_Page
    expect: {shows: [Handbook]}
  - send: GET /index.php?search=Opening%20hours&title=Special:Search&fulltext=Search
    expect: {shows: [Search results]}
