# The images kafka and kafka3, which also has ZooKeeper. Sourced by .ci/store-image; needs Maven and a JDK.
# As in the public images, KAFKA_NODE_ID sets node.id, and so on.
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
with_busybox awk grep rm sync
mkdir root/opt/kafka/config

# Several brokers share a small machine, and tests start them often.
cat >root/usr/local/bin/kafka-run-class <<'END'
#!/bin/sh
exec /opt/java/bin/java -Xms256m -Xmx512m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
    ${CLASS_DATA:--XX:SharedArchiveFile=/opt/kafka/classes.jsa} \
    -Dorg.slf4j.simpleLogger.logFile=System.out -Dorg.slf4j.simpleLogger.showThreadName=false \
    -Dorg.slf4j.simpleLogger.showShortLogName=true $KAFKA_OPTS -cp '/opt/kafka/libs/*' "$@"
END

cat >root/usr/local/bin/start-kafka <<'END'
#!/bin/sh -e
config=/opt/kafka/config/server.properties
export KAFKA_LOG_DIRS=/data/kafka
awk 'BEGIN {
    for (name in ENVIRON) if (name ~ /^KAFKA_/ && name != "KAFKA_OPTS") {
        key = tolower(substr(name, 7)); gsub("___", "-", key); gsub("_", ".", key)
        print key "=" ENVIRON[name]
    }
}' >$config
if [ -n "$KAFKA_PROCESS_ROLES" ] && [ ! -e $KAFKA_LOG_DIRS/meta.properties ]; then
    CLASS_DATA= kafka-run-class kafka.tools.StorageTool format --config $config \
        --cluster-id c3RyYXliaXQtY2x1c3Rlcg ${ADD_SCRAM:+--add-scram "$ADD_SCRAM"}
    sync $KAFKA_LOG_DIRS/* $KAFKA_LOG_DIRS
fi
exec kafka-run-class kafka.Kafka $config
END

cat >root/usr/local/bin/archive-classes <<'END'
#!/bin/sh -e
export KAFKA_PROCESS_ROLES=broker,controller KAFKA_NODE_ID=1 KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
export KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093 KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:9093
CLASS_DATA=-XX:DumpLoadedClassList=/tmp/classes start-kafka >/tmp/log &
until grep -qs 'Kafka Server started' /tmp/log; do kill -0 $!; sleep 1; done
kill $!
wait
KAFKA_OPTS='-Xshare:dump -XX:SharedClassListFile=/tmp/classes' kafka-run-class >/dev/null
rm -r /tmp/* /data/* /opt/kafka/config/*
END
chmod +x root/usr/local/bin/*

cat >Dockerfile <<'END'
FROM scratch
COPY root /
ENV PATH=/usr/local/bin:/bin
RUN archive-classes
VOLUME /data
CMD ["start-kafka"]
END
docker build --quiet --network none --tag "$marker" --tag "straybit-store:$name" . >/dev/null
exit
