# Fails when damage to a value is no longer detected. Add this job to .gitlab-ci.yml; it needs a runner with a shell and Docker.
# Set the CI/CD variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# Replace `npm ci` and `npm run e2e` if your test has other commands.
# Write the baseline once: straybit follow --json -- npm run e2e > way.json
follow:
  tags: [shell]
  timeout: 15 minutes
  variables:
    GIT_SUBMODULE_STRATEGY: normal # STRAYBIT_SOURCE may name a submodule
  script:
    - python3 -m venv .venv
    - .venv/bin/pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
    - npm ci
    # straybit starts the application, and stops it afterwards.
    - .venv/bin/straybit follow --baseline way.json -- npm run e2e
  after_script:
    - docker compose down --volumes # also after a job that was cancelled
  artifacts:
    when: always
    paths: [straybit-out]
    exclude: ["straybit-out/**/history.*"] # it has the application's data
    reports: {junit: straybit-out/follow/junit.xml}
