# Two members; the first one becomes the leader. Prints what the other one answers.
. "$(dirname "$0")/common.sh"
at=http://127.0.0.1
proxy 5521 5511
member() {
    etcd --name "$1" --listen-client-urls $at:550"$1" --advertise-client-urls $at:550"$1" --listen-peer-urls $at:551"$1" \
        --initial-advertise-peer-urls $at:"$2" --initial-cluster 1=$at:5521,2=$at:5512 \
        --election-timeout "$3" --initial-election-tick-advance=false 2>"$1".log &
}
member 1 5521 500
member 2 5512 5000
soon "etcdctl --endpoints $at:5501 put draft-3 5.00"
etcdctl --endpoints $at:5501 del draft-3 >/dev/null
etcdctl --endpoints $at:5501 put order-7 19.99 >/dev/null
etcdctl --endpoints $at:5502 get --from-key "" | xargs echo keys:
kill -KILL $(jobs -p)
