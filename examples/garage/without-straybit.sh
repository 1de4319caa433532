#!/usr/bin/env bash
# Flips one bit on the disk of one Garage node, reads the object, and shows what all three nodes store.
# Needs Docker, and curl 7.75 or newer. It uses a compose project of its own, and removes it.
# The exit code is 1 if the healthy nodes return the wrong price, 0 if not, and 2 after an error.
set -Eeuo pipefail
cd "$(dirname "$0")"
export COMPOSE_PROJECT_NAME=garage-by-hand-$$
compose() { docker compose --progress quiet "$@"; }
trap 'compose down --volumes --rmi local --timeout 0' EXIT
trap 'exit 2' ERR

s3() { # PATH [OPTION...]
    curl --silent --show-error --fail --noproxy '*' --user "$credentials" \
        --aws-sigv4 aws:amz:us-east-1:s3 --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        "http://$(compose port lb 80)/$1" "${@:2}"
}

with_metadata() { # NODE CODE: run Python, with the node's metadata file as `data`
    docker run --rm --network none --volume "${COMPOSE_PROJECT_NAME}_$1:/node" python:3.12.7-slim python3 -c "
import mmap, re
file = open('/node/meta/db.lmdb/data.mdb', 'r+b')
data = mmap.mmap(file.fileno(), 0)
$2"
}

show_disks() {
    for node in storage-1 storage-2 storage-3; do
        with_metadata $node "print('  $node has the wrong price:', data.find(b'price 99.99') >= 0)"
    done
}

await_cluster() {
    for _ in $(seq 60); do
        compose exec -T admin bash -c 'grep -qx ready </dev/tcp/127.0.0.1/8000' && return
        sleep 1
    done
    return 1
}

compose up --wait
credentials=$(compose exec -T admin sh -c 'echo "$S3_KEY:$S3_SECRET"')
s3 shop --request PUT
s3 shop/apple --request PUT --data-binary 'price 19.99'

compose stop storage-1
# LMDB keeps old copies of a page, so flip the bit in each.
with_metadata storage-1 "for copy in re.finditer(b'price 19.99', data): data[copy.start() + 6] ^= 8"
compose start storage-1
await_cluster
echo "After the flip:"
show_disks

# A read asks two of the three nodes, so it may miss the damaged one.
for _ in 1 2 3; do
    answer=$(s3 shop/apple)
    echo "GET returns: $answer"
    [ "$answer" = 'price 19.99' ] || break
done
show_disks

compose stop storage-1
answer=$(s3 shop/apple)
echo "Without storage-1, GET returns: $answer"
[ "$answer" = 'price 19.99' ] || exit 1
