name: Wagtail
store: SQLite
old: {version: 4.1.9, as_of: "2023-11-01", packages: [wagtail==4.1.9, gunicorn]}
new: {version: 7.0.10, as_of: "2027-01-01", packages: [wagtail==7.0.10, django<6, gunicorn]}
migration: Applying \w+\.\d+
accepts:
  update:web:/data/db.sqlite3:wagtailcore_grouppagepermission.permission_type: a reference replaces it
  update:web:/data/db.sqlite3:wagtailsearch_query: the log of searches has moved to an optional app
  update:web:/data/db.sqlite3:wagtailsearch_querydailyhits: the same
front: web
folders: [data]
ready: curl localhost:8000/
install:
  web: >-
    DJANGO_SUPERUSER_PASSWORD=correct-horse
    python manage.py createsuperuser --noinput --username tester --email tester@example.com
  visitor: for words in opening+hours prices prices; do curl "localhost:8000/search/?query=$$words"; done
commands:
  prepare: |
    token() { awk '$$6 == "csrftoken" {print $$7}' cookies; }
    curl -c cookies -o /dev/null localhost:8000/admin/login/ &&
      curl -b cookies -c cookies -d "csrfmiddlewaretoken=$$(token)&username=tester&password=correct-horse" \
        localhost:8000/admin/login/ &&
      token
  write:
    visitor/page: |
      curl -b cookies -H "X-CSRFToken: $$PREPARED" -d "title=News $$ID&slug=$${ID,,}&action-publish=1" \
        -d "search_description=What happened on day $$RANDOM" -d 'comments-TOTAL_FORMS=0&comments-INITIAL_FORMS=0' \
        -o /dev/null localhost:8000/admin/pages/add/home/homepage/3/
    visitor/document: |
      echo "The minutes of $$ID" >$$ID.txt
      curl -b cookies -H "X-CSRFToken: $$PREPARED" -F "files[]=@$$ID.txt" -F "title=Minutes $$ID" \
        localhost:8000/admin/documents/multiple/add/ | grep -oP '(?<="doc_id": )\d+'
  read:
    visitor/page: curl localhost:8000/$${ID,,}/
    visitor/document: curl localhost:8000/documents/$$WRITTEN/$$ID.txt
