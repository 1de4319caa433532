ARG BASE
FROM $BASE AS recall-mariadb
COPY debs /debs
RUN DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends /debs/*.deb \
    && install -d -o mysql /run/mysqld /var/lib/mysql/shop
EXPOSE 3306
CMD ["mariadbd", "--user=mysql", "--bind-address=0.0.0.0", "--skip-grant-tables"]
