#!/usr/bin/env bash
# Uploads objects, and starts the server again on a copy of what has reached its disk:
#   sudo ./without-straybit.sh seaweedfs    (or minio)
# The disk is an ext4 with the default options, in a temporary file. With SYNC=1, it is synced first.
# Needs a Docker engine on this machine, and curl 7.75 or newer.
# The exit code is 1 if an acknowledged object is lost, 0 if not, and 2 after an error.
set -Eeuo pipefail
COMPOSE_FILE=$(dirname "$0")/${1:?name seaweedfs or minio}.yaml
work=$(mktemp -d)
export COMPOSE_FILE COMPOSE_PROJECT_NAME=power-by-hand-$$ FOLDER=$work/mounted/data
compose() { docker compose --progress quiet "$@"; }
trap 'compose down --timeout 0; ! mountpoint -q "$work/mounted" || umount "$work/mounted"; rm -r "$work"' EXIT
trap 'exit 2' ERR

s3() { # PATH [OPTION...]
    curl --silent --fail --max-time 10 --noproxy '*' --user chaos:chaos-secret \
        --aws-sigv4 aws:amz:us-east-1:s3 --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        --header 'Content-Type: text/plain' "http://$address/$1" "${@:2}"
}
patiently=(--retry 60 --retry-delay 1 --retry-all-errors --output /dev/null)

start_on() {
    mount -o loop "$work/$1" "$work/mounted"
    mkdir -p "$FOLDER"
    compose up --wait
    address=$(compose port store 9000)
}

mkdir "$work/mounted"
truncate --size 2G "$work/disk"
mkfs.ext4 -q "$work/disk"
start_on disk
s3 shop --request PUT "${patiently[@]}"
s3 shop/old --request PUT --data-binary old "${patiently[@]}"
sync --file-system "$FOLDER"

for number in {1..20}; do
    s3 "shop/$number" --request PUT --data-binary "order $number" "${patiently[@]}"
done
compose kill
[ -z "${SYNC:-}" ] || sync --file-system "$FOLDER"
cp --sparse=always "$work/disk" "$work/copy"
umount "$work/mounted"

start_on copy
s3 shop/old "${patiently[@]}"
lost=()
for number in {1..20}; do
    [ "$(s3 "shop/$number")" = "order $number" ] || lost+=("$number")
done
echo "${#lost[@]} of 20 acknowledged objects are lost: ${lost[*]}"
[ "${#lost[@]}" = 0 ] || exit 1
