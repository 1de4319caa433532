# Runs the chaos suite in containers behind Toxiproxy. Add this job to .gitlab-ci.yml.
# Set the CI/CD variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# It expects the suite in chaos-tests/, where `straybit init --model` writes it.
# The runner must be privileged and share /certs/client with its services, as those of GitLab.com do.
chaos:
  image: python:3.12-trixie
  timeout: 30 minutes
  services: ["docker:28-dind"]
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
    - pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
    - straybit image
    # A job that reaches its own time limit keeps no artifacts, so pytest is stopped earlier.
    - timeout 20m pytest chaos-tests --straybit-backend=docker --straybit-forbid-skip --straybit-report="$PWD/straybit-out/chaos"
  artifacts:
    when: always
    paths: [straybit-out]
    reports:
      junit: straybit-out/chaos/junit.xml
