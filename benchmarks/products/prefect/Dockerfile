FROM straybit-application-prefect
WORKDIR /opt/prefect
ENTRYPOINT ["/usr/bin/tini", "-g", "--"]
