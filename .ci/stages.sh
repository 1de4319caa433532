# Runs the stages of .ci/run. The stage NAME is the function stage_NAME.

list_stages() {
    sed -n 's/^stage_\(.*\)() {$/\1/p' .ci/run
}

check_arguments() {
    local name
    case $* in all | long) return ;; esac
    for name in "$@"; do
        if [ "$name" = --list ]; then
            list_stages
            exit
        elif ! declare -F "stage_$name" >/dev/null; then
            printf 'There is no stage "%s". Choose from:\n%s\n' "$name" "$(list_stages)" >&2
            exit 2
        fi
    done
}

# Run these stages, or a group of them. Print each result, and fail if any stage failed.
run_and_report() {
    work=$(mktemp -d)
    trap 'rm -r "$work"' EXIT
    case $* in
        "") require setup; default_stages ;;
        long) require setup; long_stages ;;
        all) require setup; default_stages; long_stages ;;
        *) run "$@" ;;
    esac
    printf '\n== done (%ss)\n' "$SECONDS"
    cat "$work/results"
    exit_if_failed
}

exit_if_failed() {
    if [ -e "$work/failed" ]; then exit 1; fi
}

# Run stages one after the other, and record their results.
# Never call this in a condition, or before || or &&: bash would ignore `set -e` inside the stages.
run() {
    local name started status result
    for name in "$@"; do
        started=$SECONDS
        printf '\n== %s (%ss)\n' "$name" "$started"
        set +e
        (set -e; "stage_$name")
        status=$?
        set -e
        result=passed
        if [ "$status" -ne 0 ]; then
            result=FAILED
            touch "$work/failed"
        fi
        printf '%s  %-15s %5ss\n' "$result" "$name" $((SECONDS - started)) | tee -a "$work/results"
    done
}

# Run a stage without which no other can pass.
require() {
    run "$1"
    exit_if_failed
}

in_background() {
    run "$@" >"$work/background.log" 2>&1 &
    background=$!
}

wait_for_background() {
    wait "$background" || touch "$work/failed"
    cat "$work/background.log"
}
