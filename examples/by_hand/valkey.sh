# Two nodes. Prints the epochs that the second one knows, and what its subscriber gets.
. "$(dirname "$0")/common.sh"
cli=$(command -v valkey-cli || command -v redis-cli)
proxy 5522 5512
node() {
    valkey-server --bind 127.0.0.1 --port 550"$1" --cluster-enabled yes --cluster-config-file "$1".conf --save "" \
        --cluster-port 551"$1" --cluster-announce-bus-port "$2" --cluster-node-timeout 2000 >"$1".log &
    soon "$cli -p 550$1 cluster set-config-epoch $1"
}
node 1 5511
node 2 5522
$cli -p 5501 cluster meet 127.0.0.1 5502 5522 >/dev/null
soon "$cli -p 5502 cluster nodes | grep ' master'"
$cli -p 5502 subscribe prices >got 2>&1 &
soon "grep prices got"
$cli -p 5501 publish prices 19.99 >/dev/null
soon "grep -F .99 got && $cli -p 5502 cluster info | grep ping_received:[4-9]"
$cli -p 5502 cluster info | grep current_epoch
$cli -p 5502 cluster nodes | awk '!/myself/ {print "epoch of the other node: " $7}'
echo "the subscriber got $(tail -n 1 got)"
