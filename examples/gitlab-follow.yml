# Fails when damage to a value is no longer detected. Add this job to .gitlab-ci.yml; it needs a runner with a shell and Docker.
# Write the baseline once: straybit follow --json -- npm run e2e > way.json
follow:
  tags: [shell]
  timeout: 15 minutes
  script:
    - python3 -m venv .venv && .venv/bin/pip install straybit
    - docker compose up --wait
    - .venv/bin/straybit follow --baseline way.json -- npm run e2e
  after_script:
    - docker compose down --volumes
  artifacts:
    when: always
    paths: [straybit-out]
    exclude: ["straybit-out/**/history.*"] # it has the application's data
    reports: {junit: straybit-out/follow/junit.xml}
