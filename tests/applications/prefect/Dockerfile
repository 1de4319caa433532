ARG BASE
FROM $BASE AS prefect
COPY debs /debs
COPY wheels /wheels
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb \
    && pip install --no-index --no-deps --ignore-installed --ignore-requires-python /wheels/*.whl
