# Runs the stages of .ci/run, which tests/stages.toml lists.

STAGE_LIMIT_MINUTES=30

stages() {
    "$stages_python" -S tests/support/stage_cli.py "$@"
}

refuse() {
    printf '%s\n' "$1" >&2
    exit 2
}

# Set `selected` to the stages that these arguments name, or exit. None means the default run.
select_stages() {
    local name known
    stages_python=$(default_python)
    known=$(stages --names)
    case ${1-} in
        --list)
            echo "$known"
            exit
            ;;
        -h | --help)
            sed -n '2,/^set /s/^# \{0,1\}//p' .ci/run
            exit
            ;;
        all)
            [ $# -eq 1 ] || refuse "Usage: .ci/run all"
            selected=$known
            ;;
        touched)
            [ $# -eq 2 ] || [ "$#${3-}" = 3--list ] || refuse "Usage: .ci/run touched COMMIT [--list]"
            selected=$(stages --touched "$2")
            printf 'The changes since %s can affect these stages:\n%s\n' "$2" "${selected:-none}"
            [ $# -eq 2 ] && [ -n "$selected" ] || exit 0
            ;;
        due)
            [[ ${*:2} =~ ^[1-9][0-9]*( --list)?$ ]] || refuse "Usage: .ci/run due MINUTES [--list]"
            selected=$(stages --due $(($2 * 60)) setup)
            printf 'These stages are due, and fit into %s minutes:\n%s\n' "$2" "${selected:-none}"
            [ $# -eq 2 ] && [ -n "$selected" ] || exit 0
            ;;
        *)
            for name in "$@"; do
                grep -qFx -- "$name" <<<"$known" ||
                    refuse "$(printf 'There is no stage "%s". Choose from:\n%s' "$name" "$known")"
            done
            selected=$*
            ;;
    esac
}

# Run the selected stages. Print each result, and fail if any stage failed.
run_and_report() {
    work=$(mktemp -d)
    background=
    trap 'stop_background; rm -r "$work"' EXIT
    exit_on_ctrl_c
    # shellcheck disable=SC2086  # `selected` is a list of words
    case ${1-} in
        "") require setup; default_stages ;;
        all | touched) require setup; resume $selected ;;
        due) require setup; run_due $(($2 * 60)) ;;
        *) run $selected ;;
    esac
    printf '\n== done (%ss)\n' "$SECONDS"
    cat "$work/results"
    exit_if_failed
}

exit_if_failed() {
    if [ -e "$work/failed" ]; then exit 1; fi
}

# pytest catches Ctrl-C and fails. Without this, bash would record that, and start the next stage.
exit_on_ctrl_c() {
    trap 'exit 130' INT
}

# Run the stages that have not passed on these files yet.
resume() {
    local name took_s
    for name in "$@"; do
        [ "$name" != setup ] || continue
        took_s=$(stages --earlier-pass "$name")
        if [ -n "$took_s" ]; then
            echo "$(describe passed "$name" "$took_s")  in an earlier run" >>"$work/results"
        else
            run "$name"
        fi
    done
}

# Run due stages for so many seconds. Choose again after each, since their durations vary.
run_due() {
    local deadline=$((SECONDS + $1)) tried=(setup) due name
    due=$(stages --due "$1" "${tried[@]}")
    while [ -n "$due" ]; do
        read -r name <<<"$due"
        run "$name"
        tried+=("$name")
        due=$(stages --due $((deadline - SECONDS)) "${tried[@]}")
    done
}

# Run stages one after the other, and record their results.
# Never call this in a condition, or before || or &&: bash would ignore `set -e` inside the stages.
run() {
    local name started revision status
    for name in "$@"; do
        started=$SECONDS
        printf '\n== %s (%ss)\n' "$name" "$started"
        revision=$(stages --revision)
        set +e
        (set -e; run_stage "$name")
        status=$?
        set -e
        record "$name" "$status" $((SECONDS - started)) "$revision"
    done
}

run_stage() {
    if declare -F "stage_$1" >/dev/null; then "stage_$1"; else run_tests "$1"; fi
}

record() {
    local name=$1 status=$2 took_s=$3 revision=$4 result=passed
    if [ "$status" -ne 0 ]; then
        result=FAILED
        touch "$work/failed"
    fi
    describe "$result" "$name" "$took_s" | tee -a "$work/results"
    # shellcheck disable=SC2086  # `revision` has two words, or none
    stages --record "$name" "$status" "$took_s" $revision
}

describe() {
    local result=$1 name=$2 took_s=$3 remark=
    if [ "$took_s" -gt $((STAGE_LIMIT_MINUTES * 60)) ]; then
        remark="  over $STAGE_LIMIT_MINUTES minutes: shorten it"
    fi
    printf '%s  %-24s %5ss%s\n' "$result" "$name" "$took_s" "$remark"
}

# Run a stage without which no other can pass.
require() {
    run "$1"
    exit_if_failed
}

# Print a new folder with links to all programs on PATH but these.
path_without() {
    local links folder
    links=$(mktemp -d "$work/path.XXXXXX")
    chmod 755 "$work" "$links" # some tests run programs as another user
    for folder in ${PATH//:/ }; do
        ln -s "$folder"/* "$links" 2>/dev/null || true # an earlier folder has some of the names
    done
    (cd "$links" && rm -f -- "$@")
    echo "$links"
}

in_background() {
    (exit_on_ctrl_c; run "$@") >"$work/background.log" 2>&1 &
    background=$!
}

wait_for_background() {
    wait "$background" || touch "$work/failed"
    background=
    cat "$work/background.log"
}

# After an interruption, let the stage in the background clean up, and start no other.
stop_background() {
    [ -n "$background" ] || return 0
    kill -INT "$background" 2>/dev/null || true
    wait "$background" || true
}
