name: I Hate Money
store: SQLite
old: {version: 5.2.0, as_of: "2022-11-01", packages: [ihatemoney==5.2.0, gunicorn]}
new: {version: 7.2.1, as_of: "2027-01-01", packages: [ihatemoney==7.2.1, gunicorn]}
migration: Running \w+ \w+ ->
accepts:
  update:ihatemoney:title:/: the title now begins with the name of the product
  update:ihatemoney:/database/ihatemoney.db:project.logging_preference: RECORD_IP becomes ENABLED
  update:ihatemoney:/database/ihatemoney.db:transaction.remote_addr: IP addresses are no longer kept
front: ihatemoney
folders: [database]
ready: curl localhost:8000/
install:
  visitor: |
    submit() {
      token=$$(curl -b cookies -c cookies localhost:8000/$$1 | grep -oPm1 'name="csrf_token".*value="\K[^"]+')
      curl -b cookies -c cookies -d "csrf_token=$$token&$$2" localhost:8000/$$1
    }
    project='name=Our flat&password=correct-horse&contact_email=flat@example.com'
    curl -d "id=flat&$$project" localhost:8000/api/projects &&
      curl -u flat:correct-horse -X PUT -d "$$project&project_history=y&ip_recording=y" localhost:8000/api/projects/flat &&
      submit authenticate?project_id=flat 'id=flat&password=correct-horse' &&
      submit flat/members/add 'name=Alexandra&weight=1' # only the pages record an IP address
commands:
  write:
    visitor/member: |
      curl -u flat:correct-horse -d "name=$$ID&weight=2" localhost:8000/api/projects/flat/members
    visitor/bill: |
      curl -u flat:correct-horse -d "what=Groceries for the weekend, receipt $$ID" \
        -d "date=2022-10-1$$((RANDOM % 10))&amount=$$((RANDOM % 200 + 1)).45&payer=1&payed_for=1" \
        -d "external_link=https://example.com/receipts/$$RANDOM" localhost:8000/api/projects/flat/bills
  read:
    visitor/member: curl -u flat:correct-horse localhost:8000/api/projects/flat/members/$$WRITTEN
    visitor/bill: curl -u flat:correct-horse localhost:8000/api/projects/flat/bills/$$WRITTEN
