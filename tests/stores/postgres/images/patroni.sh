# Part of .ci/store-image. Patroni's users build their own image. This one has the user, the folders
# and the variables of the Dockerfile in github.com/patroni/patroni, and like that, no volume.
# It lacks that image's entrypoint, which sets up a demonstration.
prefix=/usr/lib/postgresql/18
micromamba create --yes --quiet --prefix "$work/conda" --relocate-prefix $prefix --channel conda-forge postgresql=18.6

build_image <<END
FROM python:3.11-slim-bookworm
RUN pip install --no-cache-dir --root-user-action=ignore 'patroni[etcd3,psycopg2-binary]==4.1.5' \
 && useradd --system --uid 999 --create-home postgres
COPY conda $prefix
ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:$prefix/bin LANG=C.UTF-8 LC_ALL=C.UTF-8 PGDATA=/home/postgres/data
WORKDIR /home/postgres
USER postgres
END
