# Repeats your tests with flipped bits on every push. Add this job to .gitlab-ci.yml.
# Set the CI/CD variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
integrity:
  image: python:3.13
  timeout: 15 minutes
  services: [redis:8] # whatever your tests talk to, here as redis:6379; its data can be damaged
  variables:
    GIT_SUBMODULE_STRATEGY: normal # STRAYBIT_SOURCE may name a submodule
    PIP_CACHE_DIR: $CI_PROJECT_DIR/.cache/pip
  cache:
    key: pip
    paths: [.cache/pip]
  script:
    - pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
    # Install what your tests need.
    - if [ -f requirements.txt ]; then pip install -r requirements.txt; fi
    - pytest --straybit-check --straybit-baseline=integrity.json --straybit-forbid-skip --straybit-may-damage=redis
  artifacts:
    when: always
    paths: [straybit-out, integrity.json]
    reports:
      junit: straybit-out/check/junit.xml
