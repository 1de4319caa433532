# The project that `wagtail start` writes, with its data in a volume.
ARG BASE
FROM $BASE
RUN install -d -o app /app /data
USER app
WORKDIR /app
RUN wagtail start mysite .
COPY local.py mysite/settings/
VOLUME /data
EXPOSE 8000
CMD ["gunicorn", "--bind=0.0.0.0:8000", "--timeout=120", "mysite.wsgi:application"]
