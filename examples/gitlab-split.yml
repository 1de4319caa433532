# Splits a chaos suite on your compose file over three jobs, and merges their reports. Add these jobs to .gitlab-ci.yml.
# Set the CI/CD variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# It expects the suite in chaos-tests/, where `straybit init --file compose.yaml` writes it.
# The runner must be privileged and share /certs/client with its services, as those of GitLab.com do.
chaos:
  image: python:3.12-trixie
  timeout: 30 minutes
  parallel: 3
  services: ["docker:28-dind"] # each job has its own engine, and so its own application
  variables:
    GIT_SUBMODULE_STRATEGY: normal # STRAYBIT_SOURCE may name a submodule
    DOCKER_HOST: tcp://docker:2376
    DOCKER_TLS_CERTDIR: /certs
    DOCKER_TLS_VERIFY: "1"
    DOCKER_CERT_PATH: /certs/client
  before_script:
    - apt-get update
    - apt-get install --yes --no-install-recommends docker-cli docker-compose
    - timeout 60 sh -c 'until docker info >/dev/null; do sleep 1; done'
  script:
    - pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}" pytest-split
    # A job that reaches its own time limit keeps no artifacts, so pytest is stopped earlier.
    - >-
      timeout 20m pytest chaos-tests --straybit-forbid-skip --straybit-report="$PWD/parts/$CI_NODE_INDEX"
      --splits="$CI_NODE_TOTAL" --group="$CI_NODE_INDEX" --splitting-algorithm=least_duration
  artifacts:
    when: always
    paths: [parts]

report:
  image: python:3.12-trixie
  timeout: 10 minutes
  needs: [chaos]
  when: always
  variables:
    GIT_SUBMODULE_STRATEGY: normal
  script:
    - pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
    # It fails if a test has failed, or if a job is missing or did not finish.
    - straybit report parts --out straybit-out/chaos
  artifacts:
    when: always
    paths: [straybit-out]
    reports:
      junit: straybit-out/chaos/junit.xml
