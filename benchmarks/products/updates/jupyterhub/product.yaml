name: JupyterHub
store: MySQL
old: {version: 2.3.1, as_of: "2022-12-01", packages: [jupyterhub==2.3.1, configurable-http-proxy, "pymysql[rsa]"]}
new: {version: 5.4.6, as_of: "2027-01-01", packages: [jupyterhub==5.4.6, configurable-http-proxy, "pymysql[rsa]"]}
migration: Running upgrade \w+ ->
accepts:
  update:db:hub.api_token_role_map: a token has its own scopes instead of roles
  update:db:hub.roles.scopes: the built-in role of a server has a narrower scope
front: hub
folders: [hub]
ready: curl localhost:8000/hub/api
install:
  visitor: |
    curl -H 'Authorization: token only-for-this-test' -X POST localhost:8000/hub/api/groups/students
commands:
  write:
    visitor/user: |
      hub() { curl -H 'Authorization: token only-for-this-test' "$$@"; }
      hub -o /dev/null -X POST localhost:8000/hub/api/users/$${ID,,} &&
        hub -o /dev/null --json "{\"users\": [\"$${ID,,}\"]}" localhost:8000/hub/api/groups/students/users &&
        hub --json "{\"note\": \"The laptop of $$ID\"}" localhost:8000/hub/api/users/$${ID,,}/tokens |
        grep -oP '(?<="token": ")\w+'
  read:
    visitor/user: | # with the user's own token
      curl -H "Authorization: token $$WRITTEN" localhost:8000/hub/api/users/$${ID,,} | grep students &&
        curl -H "Authorization: token $$WRITTEN" localhost:8000/hub/api/users/$${ID,,}/tokens
