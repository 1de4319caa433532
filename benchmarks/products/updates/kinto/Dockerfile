ARG BASE
FROM $BASE
COPY kinto.ini /etc/kinto/
ENV KINTO_INI=/etc/kinto/kinto.ini
USER app
EXPOSE 8888
CMD ["sh", "-c", "kinto migrate --ini $KINTO_INI && exec kinto start --ini $KINTO_INI"]
