# rclone's S3 server. Prints an object that was uploaded without a checksum, and one with its SHA-256.
. "$(dirname "$0")/common.sh"
mkdir -p data/shop
rclone serve s3 --addr 127.0.0.1:5501 data 2>log &
proxy 5511 5501
soon "curl -f 127.0.0.1:5501"
put() { curl -fsS -X PUT -H 'Content-Type: text/plain' --data-binary "$2" "${@:3}" 127.0.0.1:5511/shop/"$1"; }
put plain 19.99
put summed 24.50 -H "x-amz-checksum-sha256: $(printf 24.50 | openssl sha256 -binary | base64)"
for key in plain summed; do echo "$key: stored $(cat data/shop/$key), returned $(curl -fsS 127.0.0.1:5511/shop/$key)"; done
