ARG BASE
FROM $BASE AS node-red
COPY conda /opt/node
COPY node-red /usr/src/node-red
ENV PATH=/opt/node/bin:$PATH
