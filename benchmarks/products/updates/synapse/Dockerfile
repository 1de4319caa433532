ARG BASE
FROM $BASE
COPY homeserver.yaml /conf/
COPY entrypoint.sh /start.sh
VOLUME /data
HEALTHCHECK --start-period=5s --interval=15s --timeout=5s \
    CMD python3 -c 'import urllib.request; urllib.request.urlopen("http://localhost:8008/health")'
ENTRYPOINT ["/start.sh"]
