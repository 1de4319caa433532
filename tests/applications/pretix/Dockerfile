ARG BASE
FROM $BASE AS pretix
COPY wheels /wheels
# One dependency asks for a later patch release of Python 3.11 than Debian has.
RUN pip install --no-index --no-deps --ignore-installed --ignore-requires-python /wheels/*.whl \
    && install -d -o postgres /pretix
USER postgres
WORKDIR /pretix
ENV DJANGO_SETTINGS_MODULE=pretix.settings PRETIX_DATABASE_BACKEND=postgresql PRETIX_DATABASE_NAME=postgres PRETIX_DATABASE_USER=postgres
