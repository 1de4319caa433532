name: MediaWiki
version: "1.39"
front: mediawiki
ready: ": </dev/tcp/database/3306"
install:
  # The installer leaves a job. A login that overlaps it gets an error of the database.
  mediawiki: >-
    MW_CONFIG_FILE=/tmp/none.php php maintenance/install.php --confpath /tmp --dbserver database
    --dbname wiki --dbuser wiki --dbpass only-for-this-test --pass correct-horse Handbook Tester &&
    rm /tmp/LocalSettings.php && php maintenance/runJobs.php
commands:
  prepare: |
    api() { curl -b cookies -c cookies 'localhost/api.php?format=json' "$$@"; }
    token() { api -d "action=query&meta=tokens&type=$$1" | grep -oP '\w+(?=\+\\\\")'; }
    rm -f cookies
    api -d "action=clientlogin&username=Tester&password=correct-horse&loginreturnurl=http://localhost" \
      -d "logintoken=$$(token login)%2B%5C" | grep -q PASS && token csrf
  write:
    visitor/job: |
      curl -b cookies -d "action=edit&title=Note_$$ID&text=[[Category:Notes]]&token=$$PREPARED%2B%5C" \
        'localhost/api.php?format=json' | grep -q '"result":"Success"'
    visitor/upload: |
      echo $$ID | curl -b cookies -F action=upload -F "filename=Note $$ID.txt" -F 'file=@-;filename=note.txt' \
        -F "token=$$PREPARED+\\" 'localhost/api.php?format=json' |
        python3 -c 'import json; print(json.load(open(0))["upload"]["imageinfo"]["url"])'
  read:
    visitor/job: |
      curl -b cookies 'localhost/api.php?format=json&action=query&list=recentchanges&rctype=categorize&rcprop=comment&rclimit=max'
    visitor/upload: curl "$$WRITTEN"
state:
  database: |
    mariadb -uwiki -ponly-for-this-test wiki -N 2>&1 <<END || true
    select concat(count(*), ' jobs that a runner has claimed') from job where job_token != '';
    select concat(count(si_text), ' rows in the search index') from searchindex;
    END
