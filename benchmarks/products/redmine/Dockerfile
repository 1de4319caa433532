FROM straybit-application-redmine
RUN rm config/additional_environment.rb && mkdir -p /usr/src/redmine/files \
    && echo 'production: {attachments_storage_path: /usr/src/redmine/files}' >/etc/redmine/default/configuration.yml
COPY entrypoint.sh /docker-entrypoint.sh
VOLUME /usr/src/redmine/files
EXPOSE 3000
ENTRYPOINT ["/docker-entrypoint.sh"]
