# Publishes the image of straybit's proxy for amd64 and arm64. Copy this file to .github/workflows/proxy-image.yml.
# Set the repository variable STRAYBIT_SOURCE to the path of a wheel or a checkout of straybit, or to a git+https URL.
# Set the variables REGISTRY, REGISTRY_USER and IMAGE (with the registry, without a tag), and the secret REGISTRY_TOKEN.
# Other jobs then set STRAYBIT_PROXY_IMAGE to IMAGE:VERSION, with the version of straybit that they install.
name: Publish the proxy's image

on: [workflow_dispatch]

permissions:
  contents: read

env:
  STRAYBIT_SOURCE: ${{ vars.STRAYBIT_SOURCE }}

jobs:
  image:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          submodules: true # STRAYBIT_SOURCE may name one
      - uses: actions/setup-python@v7
        with:
          python-version: "3.13"
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ${{ vars.REGISTRY }}
          username: ${{ vars.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_TOKEN }}
      - run: pip install "${STRAYBIT_SOURCE:?set this CI variable to the path or URL of straybit}"
      - run: |
          version=$(python -c 'from importlib.metadata import version; print(version("straybit"))')
          straybit compose --proxy-context | docker buildx build --platform linux/amd64,linux/arm64 --push -t "$IMAGE:$version" -
        env:
          IMAGE: ${{ vars.IMAGE }}
