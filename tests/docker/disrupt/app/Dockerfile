# tests/applications/build makes one image of each stage, from the files that fetch.sh downloads.
ARG BASE
FROM $BASE AS orders
COPY wheels /wheels
RUN pip install --no-index --no-deps --ignore-installed /wheels/*.whl
WORKDIR /app
ENV PYTHONUNBUFFERED=1

FROM $BASE AS rabbitmq
COPY debs /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb \
    && echo 'loopback_users = none' >/etc/rabbitmq/rabbitmq.conf
# One scheduler that never spins leaves the processor to the other services.
ENV RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1 +sbwt none +sbwtdcpu none +sbwtdio none" RABBITMQ_LOGS=-
USER rabbitmq
EXPOSE 5672
CMD ["/usr/lib/rabbitmq/bin/rabbitmq-server"]
