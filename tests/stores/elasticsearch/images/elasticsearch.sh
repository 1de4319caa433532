# The image elasticsearch. Sourced by .ci/store-image; needs Maven and a JDK from 17 to 23.
# It is Elastic's small distribution for tests.
# It follows elasticsearch/ of github.com/elastic/dockerfiles: the user 1000:0 below tini, and no volume.
version=8.19.21
home=root/usr/share/elasticsearch

mvn --quiet --batch-mode dependency:unpack -DoutputDirectory=. \
    -Dartifact=org.elasticsearch.distribution.integ-test-zip:elasticsearch:$version:zip
mkdir -p root/usr/share
mv elasticsearch-$version $home
mkdir $home/data

jlink --output $home/jdk --add-modules ALL-MODULE-PATH --module-path "$(dirname "$(realpath "$(command -v jlink)")")/../jmods"
for library in $(ldd $home/jdk/{bin/java,lib/server/libjvm.so} | grep -oE '\s/(usr|lib)[^ ]*'); do
    cp --dereference --parents "$library" root
done
cp --dereference --parents /lib/*-linux-gnu/lib{dl.so.2,pthread.so.0} root # for its native libraries
add "$(command -v bash)" "$(command -v curl)"
from_debian tini
cp debian/usr/bin/tini root/bin
with_busybox basename dirname env grep stat uname
ln -s /usr/local/bin/bash root/bin/bash
echo 'elasticsearch:x:1000:1000::/usr/share/elasticsearch:/bin/sh' >>root/etc/passwd
echo 'elasticsearch:x:1000:' >root/etc/group

# With this type, its launcher takes settings from the variables.
sed -i 's/^ES_DISTRIBUTION_TYPE=.*/ES_DISTRIBUTION_TYPE=docker/' $home/bin/elasticsearch-env
printf '%s\n' -Xms384m -Xmx384m -XX:TieredStopAtLevel=1 >$home/config/jvm.options.d/small.options

# The last two make it independent of the host's vm.max_map_count and free space.
cat >$home/config/elasticsearch.yml <<'END'
cluster.name: docker-cluster
network.host: 0.0.0.0
node.store.allow_mmap: false
cluster.routing.allocation.disk.threshold_enabled: false
END

cat >root/usr/local/bin/docker-entrypoint.sh <<'END'
#!/bin/bash -e
case ${1##*/} in
    eswrapper | elasticsearch) shift ;;
    *) exec "$@" ;;
esac
umask 002
source bin/elasticsearch-env-from-file
if [ -n "$ELASTIC_PASSWORD" ] && [ ! -e config/elasticsearch.keystore ]; then
    bin/elasticsearch-keystore add --force --stdin bootstrap.password <<<"$ELASTIC_PASSWORD"
fi
exec bin/elasticsearch "$@"
END
chmod +x root/usr/local/bin/*

build_image <<'END'
FROM scratch
COPY --chown=1000:0 root /
ENV PATH=/usr/share/elasticsearch/bin:$PATH ELASTIC_CONTAINER=true CLI_JAVA_OPTS=-XX:TieredStopAtLevel=1
USER 1000:0
WORKDIR /usr/share/elasticsearch
EXPOSE 9200 9300
ENTRYPOINT ["/bin/tini", "--", "/usr/local/bin/docker-entrypoint.sh"]
CMD ["eswrapper"]
END
