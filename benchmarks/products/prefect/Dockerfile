FROM straybit-application-prefect
WORKDIR /opt/prefect
COPY notes.py .
ENTRYPOINT ["/usr/bin/tini", "-g", "--"]
