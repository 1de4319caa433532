name: Redmine
version: "5.0"
front: redmine
ready: curl localhost:3000/
install:
  redmine: |
    ruby bin/rails runner '
      Redmine::DefaultData::Loader.load("en")
      Setting.rest_api_enabled = "1"
      User.find_by(login: "admin").update!(password: "correct-horse", must_change_passwd: false)
      Project.create!(name: "Hotel", identifier: "hotel", trackers: Tracker.all)'
commands:
  write:
    visitor/issue: |
      curl -u admin:correct-horse --json "{\"issue\": {\"project_id\": 1, \"subject\": \"$$ID\"}}" \
        localhost:3000/issues.json >/dev/null
    visitor/upload: |
      upload=$$(curl -u admin:correct-horse -H 'Content-Type: application/octet-stream' -d $$ID \
        'localhost:3000/uploads.json?filename=note.txt') &&
        curl -u admin:correct-horse --json "$${upload/upload/file}" localhost:3000/projects/1/files.json &&
        grep -oP '(?<="id":)\d+' <<<"$$upload"
  read:
    visitor/issue: curl "localhost:3000/issues.json?subject=$$ID"
    visitor/upload: curl "localhost:3000/attachments/download/$$WRITTEN"
