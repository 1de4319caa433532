# What each script begins with: a temporary folder, and the proxy for its arguments PATTERN and BIT.
set -eu
here=$(cd "$(dirname "$0")" && pwd) pattern=$1 bit=$2 folder=$(mktemp -d)
cd "$folder"
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT

soon() { # repeat a command until it succeeds
    for _ in $(seq 300); do eval "$1" >/dev/null 2>&1 && return; sleep 0.1; done
    echo "never succeeded: $1" >&2 && exit 2
}
proxy() {
    python3 "$here/flip.py" "$1" "$2" "$pattern" "$bit" &
    soon "(: </dev/tcp/127.0.0.1/$1)"
}
