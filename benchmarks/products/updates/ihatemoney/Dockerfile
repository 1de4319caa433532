ARG BASE
FROM $BASE
COPY ihatemoney.cfg /etc/ihatemoney/
RUN install -d -o app /database
USER app
VOLUME /database
EXPOSE 8000
# It migrates its database at each start.
CMD ["gunicorn", "--bind=0.0.0.0:8000", "--timeout=120", "ihatemoney.wsgi:application"]
