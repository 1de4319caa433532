name: Gitea
version: 1.25.5
front: server
ready: curl localhost:3000/
install:
  server: >-
    setpriv --reuid git --regid git --clear-groups
    gitea admin user create --username tester --password correct-horse --email tester@example.com
  visitor: |
    curl -u tester:correct-horse --json '{"name": "notes", "auto_init": true}' localhost:3000/api/v1/user/repos
commands:
  prepare: |
    curl -u tester:correct-horse --json "{\"name\": \"chaos-$$RANDOM\", \"scopes\": [\"all\"]}" \
      localhost:3000/api/v1/users/tester/tokens | grep -oP '(?<="sha1":")\w+'
  write:
    visitor/issue: |
      curl -H "Authorization: token $$PREPARED" --json "{\"title\": \"$$ID\"}" \
        localhost:3000/api/v1/repos/tester/notes/issues | grep -oP '(?<="number":)\d+'
    visitor/commit: |
      curl -H "Authorization: token $$PREPARED" --json "{\"content\": \"$$(echo $$ID | base64)\"}" \
        localhost:3000/api/v1/repos/tester/notes/contents/$$ID >/dev/null
  read:
    visitor/issue: curl "localhost:3000/api/v1/repos/tester/notes/issues/$$WRITTEN"
    visitor/commit: curl localhost:3000/api/v1/repos/tester/notes/raw/$$ID
