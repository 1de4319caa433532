# Two servers with one stream. Prints what each has stored, or why it ended.
. "$(dirname "$0")/common.sh"
ask() { # send a request, and succeed if the reply has the third argument
    exec 3<>/dev/tcp/127.0.0.1/5501
    printf 'CONNECT {}\r\nSUB reply 1\r\nPUB %s reply %d\r\n%s\r\n' "$1" ${#2} "$2" >&3
    timeout 2 grep -qm 1 "$3" <&3
}
echo "cluster: {}" >nats.conf
nats-server --version | grep -q 'v2\.9\.' || echo 'cluster: {pool_size: -1, compression: off}' >nats.conf
for n in 1 2; do
    proxy 552$n 551$n
    nats-server -c nats.conf -n s$n -a 127.0.0.1 -p 550$n -js -sd s$n --cluster_name shop --cluster nats://127.0.0.1:551$n \
        --cluster_advertise 127.0.0.1:552$n --routes nats://127.0.0.1:552$((3 - n)) 2>s$n.log &
done
create() (ask '$JS.API.STREAM.CREATE.S' '{"name": "S", "subjects": ["order-6", "order-7"], "num_replicas": 2}' leader)
soon create
ask order-7 19.99 seq || true
stored() { grep -ah ^panic "$1".log || grep -ahoE 'order-.[0-9]{2}\.99' "$1"/jetstream/*/streams/S/msgs/1.blk; }
for server in s1 s2; do
    soon "stored $server"
    stored $server | sed 's/^order-./& /'
done
