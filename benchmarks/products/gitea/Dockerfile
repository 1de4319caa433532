FROM straybit-application-gitea
USER root
# The public image has no such link, and some engines copy no file if a mount leads through one.
RUN rm /etc/localtime
COPY entrypoint.sh /usr/bin/entrypoint
ENV USER=git GITEA_CUSTOM=/data/gitea GITEA_WORK_DIR=/data/gitea
VOLUME /data
ENTRYPOINT ["/usr/bin/entrypoint"]
