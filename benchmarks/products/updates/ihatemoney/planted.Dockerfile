# The migration that adds the type of a bill also cuts the text of two bills short.
ARG BASE
FROM $BASE
USER root
RUN sed -i '/^def upgrade/a\    op.execute("UPDATE bill SET what = substr(what, 1, 32) WHERE id > 3")' \
    /opt/packages/ihatemoney/migrations/versions/7a9b38559992_*.py
USER app
