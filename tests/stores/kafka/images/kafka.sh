# The images kafka and kafka3, the last version with ZooKeeper. Sourced by .ci/store-image; needs Maven and a JDK.
# They follow docker/ and KafkaDockerWrapper of github.com/apache/kafka: KAFKA_NODE_ID sets node.id, and so on.
# Without KAFKA_LOG_DIRS, the data is below /tmp, in none of the volumes. Only ADD_SCRAM is our own variable.
case $name in
    kafka) version=4.4.0 ;;
    kafka3) version=3.9.2 ;;
    *) echo "store-image: there is no recipe for $name" >&2; exit 2 ;;
esac

cat >pom.xml <<END
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>straybit</groupId><artifactId>broker</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>$version</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
  </dependencies>
</project>
END
mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=root/opt/kafka/libs
jlink --output root/opt/java --add-modules java.se,jdk.crypto.ec,jdk.management,jdk.security.auth,jdk.unsupported
for library in $(ldd root/opt/java/{bin/java,lib/server/libjvm.so} | grep -oE '\s/(usr|lib)[^ ]*'); do
    cp --dereference --parents "$library" root
done
with_busybox awk chown grep rm
mkdir -p root/{etc/kafka/{docker,secrets},mnt/shared/config,opt/kafka/config,var/lib/kafka/data}
echo 'appuser:x:1000:1000::/home/appuser:/bin/sh' >>root/etc/passwd

# Several brokers share a small machine, and tests start them often.
cat >root/usr/local/bin/kafka-run-class <<'END'
#!/bin/sh
exec /opt/java/bin/java ${KAFKA_HEAP_OPTS:--Xms256m -Xmx512m} -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
    ${CLASS_DATA:--XX:SharedArchiveFile=/opt/kafka/classes.jsa} \
    -Dorg.slf4j.simpleLogger.logFile=System.out -Dorg.slf4j.simpleLogger.showThreadName=false \
    -Dorg.slf4j.simpleLogger.showShortLogName=true $KAFKA_OPTS -cp '/opt/kafka/libs/*' "$@"
END

# These apply only if the user gives no setting at all.
cat >root/etc/kafka/docker/server.properties <<'END'
node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092
controller.listener.names=CONTROLLER
controller.quorum.voters=1@localhost:9093
offsets.topic.replication.factor=1
log.dirs=/tmp/kraft-combined-logs
END

cat >root/etc/kafka/docker/run <<'END'
#!/bin/sh -e
config=/opt/kafka/config/server.properties
awk 'BEGIN {
    while ((getline line <"/mnt/shared/config/server.properties") > 0) print line
    for (name in ENVIRON) if (name ~ /^KAFKA_/ && name !~ /_OPTS$|_LOG4J_/) {
        key = tolower(substr(name, 7)); gsub("___", "-", key); gsub("_", ".", key); gsub("[.][.]", "_", key)
        print key "=" ENVIRON[name]
    }
}' >$config
[ -s $config ] || cat /etc/kafka/docker/server.properties >$config

data=$(awk -F '[=,]' '$1 == "log.dirs" { folder = $2 } END { print folder }' $config)
if grep -q ^process.roles $config && [ ! -e "${data:-/tmp/kafka-logs}/meta.properties" ]; then
    CLASS_DATA= kafka-run-class kafka.tools.StorageTool format --config $config --ignore-formatted \
        --cluster-id="${CLUSTER_ID:-c3RyYXliaXQtY2x1c3Rlcg}" ${ADD_SCRAM:+--add-scram "$ADD_SCRAM"}
fi
exec kafka-run-class kafka.Kafka $config
END

cat >root/usr/local/bin/archive-classes <<'END'
#!/bin/sh -e
export KAFKA_PROCESS_ROLES=broker,controller KAFKA_NODE_ID=1 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
export KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:9093
CLASS_DATA=-XX:DumpLoadedClassList=/tmp/classes /etc/kafka/docker/run >/tmp/log &
until grep -qs 'Kafka Server started' /tmp/log; do kill -0 $!; sleep 1; done
kill $!
wait
KAFKA_OPTS='-Xshare:dump -XX:SharedClassListFile=/tmp/classes' kafka-run-class >/dev/null
rm -r /tmp/* /opt/kafka/config/*
END
chmod +x root/usr/local/bin/* root/etc/kafka/docker/run

build_image <<'END'
FROM scratch
COPY root /
RUN --network=none archive-classes \
 && chown 1000:1000 /mnt/shared/config /opt/kafka/config && chown -R 1000:0 /etc/kafka /var/lib/kafka
USER appuser
VOLUME /etc/kafka/secrets /mnt/shared/config /var/lib/kafka/data
EXPOSE 9092
CMD ["/etc/kafka/docker/run"]
END
