# A node or proxy of straybit. It is installed from wheels, so there is no compiler in it.
#   make image          in a checkout; brings the wheels, so the build needs no network
#   straybit image      the same from an installation
#   docker compose up   in a checkout; sets FROM_SOURCE, so the build makes the wheels itself
ARG BASE=python:3.11-slim-bookworm

FROM ${BASE} AS wheels
ARG FROM_SOURCE
ARG PIP_INDEX_URL
WORKDIR /source
COPY . .
RUN if [ -n "$FROM_SOURCE" ]; then \
      rm -rf build/wheels \
      && python3 -m pip download --only-binary :all: -c constraints.txt -r nodes/requirements.txt -d build/wheels/needed \
      && python3 -m pip wheel --no-deps -w build/wheels/own .; \
    fi

FROM ${BASE} AS installed
COPY --from=wheels /source/build/wheels/needed /wheels/needed
RUN python3 -m pip install --no-index --no-deps --root-user-action=ignore --target /opt/straybit /wheels/needed/*.whl
COPY --from=wheels /source/build/wheels/own /wheels/own
RUN python3 -m pip install --no-index --no-deps --root-user-action=ignore --target /opt/straybit /wheels/own/*.whl
# Neither a node nor the proxy imports the harness, which only a checkout's wheel contains.
RUN find /opt/straybit -path '/opt/straybit/straybit/*' -name __pycache__ -prune -exec rm -r {} +

FROM ${BASE}
ENV PYTHONPATH=/opt/straybit PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1
# no node speaks TLS, and reading every authority's certificate is a sixth of a node's imports
ENV SSL_CERT_FILE=/dev/null
RUN useradd --no-create-home --uid 10001 straybit && install -d -o straybit -g straybit /data
COPY --from=installed /opt/straybit /opt/straybit
# The official base image has no bytecode, so every container would compile the standard library again.
RUN PYTHONDONTWRITEBYTECODE= python3 -c 'import runpy, straybit_faults.proxy.__main__, straybit_nodes.renewal, straybit_nodes.storage.server'
ARG VERSION=unknown
LABEL straybit.version=${VERSION}
USER straybit
WORKDIR /data
ENTRYPOINT ["python3", "-P", "-m"]
CMD ["straybit_nodes"]
