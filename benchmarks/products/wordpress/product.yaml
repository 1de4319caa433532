name: WordPress
version: "6.1"
front: wordpress
ready: curl localhost/wp-admin/install.php
install:
  visitor: |
    curl -d 'weblog_title=Travels&user_name=tester&admin_email=tester@example.com&pw_weak=1' \
      -d 'admin_password=correct-horse&admin_password2=correct-horse' 'localhost/wp-admin/install.php?step=2'
commands:
  prepare: |
    curl -c cookies -d 'log=tester&pwd=correct-horse' localhost/wp-login.php >/dev/null &&
      curl -b cookies 'localhost/wp-admin/admin-ajax.php?action=rest-nonce'
  write:
    visitor/post: |
      curl -b cookies -H "X-WP-Nonce: $$PREPARED" -d "title=$$ID&status=publish" \
        'localhost/?rest_route=/wp/v2/posts' >/dev/null
    visitor/upload: |
      echo $$ID | curl -b cookies -H "X-WP-Nonce: $$PREPARED" -F 'file=@-;filename=note.txt' \
        'localhost/?rest_route=/wp/v2/media' | python3 -c 'import json; print(json.load(open(0))["source_url"])'
  read:
    visitor/post: curl "localhost/?rest_route=/wp/v2/posts&slug=$$ID"
    visitor/upload: curl "$$WRITTEN"
