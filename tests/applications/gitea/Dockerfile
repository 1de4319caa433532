ARG BASE
FROM $BASE AS gitea
COPY debs /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb && useradd --create-home git
COPY conda/bin/gitea /usr/local/bin/
USER git
ENV GITEA_WORK_DIR=/home/git
EXPOSE 3000
CMD ["gitea", "web"]
