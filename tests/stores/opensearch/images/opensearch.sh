# The images opensearch and opensearch2. Sourced by .ci/store-image; needs Maven and a C compiler.
# They follow docker/release/ of github.com/opensearch-project/opensearch-build: the user 1000, and no volume.
# opensearch2 is kept for its security plugin, which must have exactly the version of the server.
case $name in
    opensearch) version=3.6.0 ;;
    opensearch2) version=2.19.1 ;;
    *) echo "store-image: there is no recipe for $name" >&2; exit 2 ;;
esac

home=root/usr/share/opensearch
mkdir -p $home/{data,logs,modules,plugins,extensions}
with_java=(micromamba create --yes --quiet --prefix "$work/conda" --channel conda-forge openjdk=21)
if [ "$name" = opensearch2 ]; then # its archive for tests lacks the module reindex
    "${with_java[@]}" opensearch=$version
    mv conda/libexec/opensearch opensearch-$version
else
    "${with_java[@]}"
    mvn --quiet --batch-mode dependency:unpack -DoutputDirectory=. \
        -Dartifact=org.opensearch.distribution.integ-test-zip:opensearch:$version:zip
fi
cp -r opensearch-$version/{bin,config,lib} $home
cp -r opensearch-$version/modules/{reindex,transport-netty4} $home/modules
# Version 3 needs the classes of its sandbox, but starts faster without the agent that enforces it.
find opensearch-$version -path '*/agent/*bootstrap*.jar' -exec cp {} $home/lib \;

if [ "$name" = opensearch2 ]; then
    mvn --quiet --batch-mode dependency:unpack -Dartifact=org.opensearch.plugin:opensearch-security:$version.0:zip \
        -DoutputDirectory=$home/opensearch-security
    mv $home/opensearch-security/config $home/config/opensearch-security
fi

conda/bin/jlink --output $home/jdk --add-modules \
    java.se,jdk.crypto.ec,jdk.localedata,jdk.management,jdk.net,jdk.security.auth,jdk.unsupported,jdk.zipfs
for library in $(ldd $home/jdk/{bin/java,lib/server/libjvm.so,lib/lib{net,nio,zip}.so} | grep -oE '\s/(usr|lib)[^ ]*'); do
    cp --dereference --parents "$library" root
done
add "$(command -v bash)" "$(command -v curl)"
with_busybox awk chmod cp env grep rm
echo 'opensearch:x:1000:1000::/usr/share/opensearch:/bin/sh' >>root/etc/passwd
echo 'opensearch:x:1000:' >root/etc/group

# A node of a cluster insists on a limit of 65535 open files, which not every engine has.
# These small nodes need far fewer, so this library reports that number. The real limit stays.
cc -shared -fPIC -x c -o root/usr/local/lib/file-limit.so - <<'END'
#define _GNU_SOURCE
#include <sys/resource.h>
int getrlimit(__rlimit_resource_t resource, struct rlimit *limit) {
    int result = prlimit(0, resource, 0, limit);
    if (resource == RLIMIT_NOFILE && limit->rlim_cur < 65535 && limit->rlim_cur == limit->rlim_max)
        limit->rlim_cur = limit->rlim_max = 65535;
    return result;
}
END

# The last three make it independent of the host's vm.max_map_count, free space and kernel.
cat >$home/config/opensearch.yml <<'END'
cluster.name: docker-cluster
network.host: 0.0.0.0
node.store.allow_mmap: false
cluster.routing.allocation.disk.threshold_enabled: false
bootstrap.system_call_filter: false
END

# Several nodes share a small machine, and tests start them often. A cluster refuses the serial collector.
cat >root/usr/local/bin/run-java <<'END'
#!/usr/local/bin/bash
export LD_PRELOAD=/usr/local/lib/file-limit.so
exec "$PWD/jdk/bin/java" -Xms384m -Xmx384m -XX:+UseParallelGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
    ${CLASS_DATA:--XX:SharedArchiveFile=classes.jsa} -Djava.security.manager=allow -Dlog4j2.disable.jmx=true \
    -Dlog4j.shutdownHookEnabled=false -Dio.netty.noUnsafe=true -Dopensearch.cgroups.hierarchy.override=/ \
    -Dopensearch.path.home="$PWD" -Dopensearch.path.conf="$PWD/config" -Dopensearch.distribution.type=tar \
    $OPENSEARCH_JAVA_OPTS -cp "$PWD/lib/*" "$@"
END

cat >root/usr/local/bin/opensearch <<'END'
#!/usr/local/bin/bash -e
if [ "$DISABLE_SECURITY_PLUGIN" != true ] && [ -d opensearch-security ] && [ ! -d plugins/opensearch-security ]; then
    cp -r opensearch-security plugins
    plugin=$PWD/plugins/opensearch-security
    jdk/bin/java -XX:TieredStopAtLevel=1 -cp "$plugin/*:lib/*" \
        org.opensearch.security.tools.democonfig.Installer "$plugin/tools" -y -i -s
fi
mapfile -t settings < <(env | grep -E '^[a-z0-9_]+\.[a-z0-9_.]+=.')
exec run-java org.opensearch.bootstrap.OpenSearch "${settings[@]/#/-E}" "$@"
END

cat >root/usr/local/bin/archive-classes <<'END'
#!/bin/sh -e
DISABLE_SECURITY_PLUGIN=true CLASS_DATA=-XX:DumpLoadedClassList=/tmp/classes \
    opensearch -Ediscovery.type=single-node -Enetwork.host=127.0.0.1 -Enode.name=first &
until curl -sf 127.0.0.1:9200/first/_doc?refresh --json '{"a": "b"}'; do kill -0 $!; sleep 1; done
kill $!
wait
awk "length < 4000" /tmp/classes >/tmp/short # the JVM cannot read its own longest lines
run-java -Xshare:dump -XX:SharedClassListFile=/tmp/short >/dev/null
rm -r /tmp/* data/* logs/*
END
# Unlike sh, bash passes on the variables with dots in their names.
printf '#!/usr/local/bin/bash\nexec "$@"\n' >$home/opensearch-docker-entrypoint.sh
chmod +x root/usr/local/bin/* $home/*.sh

build_image <<'END'
FROM scratch
COPY --chown=1000:1000 root /
ENV JAVA_HOME=/usr/share/opensearch/jdk
USER 1000
WORKDIR /usr/share/opensearch
RUN --network=none archive-classes
EXPOSE 9200 9300 9600 9650
ENTRYPOINT ["./opensearch-docker-entrypoint.sh"]
CMD ["opensearch"]
END
