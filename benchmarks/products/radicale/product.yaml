name: Radicale
version: 3.9.4
front: radicale
folders: [data]
ready: curl localhost:5232/
install:
  visitor: curl -u tester:correct-horse -X MKCALENDAR localhost:5232/tester/work/
commands:
  write:
    visitor/task: |
      printf '%s\r\n' BEGIN:VCALENDAR BEGIN:VTODO UID:$$ID SUMMARY:$$ID END:VTODO END:VCALENDAR |
        curl -u tester:correct-horse -X PUT --data-binary @- localhost:5232/tester/work/$$ID.ics
  read:
    visitor/task: curl -u tester:correct-horse localhost:5232/tester/work/$$ID.ics
