# Runs the stages of .ci/run, which tests/stages.toml lists.

STAGE_LIMIT_MINUTES=30

stages() {
    "$(default_python)" tests/support/stages.py "$@"
}

refuse() {
    printf '%s\n' "$1" >&2
    exit 2
}

# Set `selected` to the stages that these arguments name, or exit. None means the default run.
select_stages() {
    local name known
    known=$(stages)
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
    trap 'rm -r "$work"' EXIT
    commit=$(clean_commit)
    # shellcheck disable=SC2086  # `selected` is a list of words
    case ${1-} in
        "") require setup; default_stages ;;
        all | touched) require setup; resume $selected ;;
        *) run $selected ;;
    esac
    printf '\n== done (%ss)\n' "$SECONDS"
    cat "$work/results"
    exit_if_failed
}

exit_if_failed() {
    if [ -e "$work/failed" ]; then exit 1; fi
}

# Print the commit that is checked out, or nothing if the tree differs from it.
clean_commit() {
    local changes
    if changes=$(git status --porcelain 2>/dev/null) && [ -z "$changes" ]; then
        git rev-parse HEAD
    fi
}

# Succeed if the tree was clean when the run began, and is still the same.
tree_is_commit() {
    [ -n "$commit" ] && [ "$(clean_commit)" = "$commit" ]
}

# Run the stages that have not passed on this commit yet.
resume() {
    local name
    for name in "$@"; do
        if [ "$name" = setup ]; then
            continue
        elif tree_is_commit && [ -e "build/ci/$commit/$name" ]; then
            echo "$(<"build/ci/$commit/$name")  in an earlier run" >>"$work/results"
        else
            run "$name"
        fi
    done
}

# Run stages one after the other, and record their results.
# Never call this in a condition, or before || or &&: bash would ignore `set -e` inside the stages.
run() {
    local name started status
    for name in "$@"; do
        started=$SECONDS
        printf '\n== %s (%ss)\n' "$name" "$started"
        rm -f "build/ci/${commit:-none}/$name"
        set +e
        (set -e; run_stage "$name")
        status=$?
        set -e
        record "$name" "$status" $((SECONDS - started))
    done
}

run_stage() {
    if declare -F "stage_$1" >/dev/null; then "stage_$1"; else run_tests "$1"; fi
}

record() {
    local name=$1 status=$2 took_s=$3 result=passed line
    if [ "$status" -ne 0 ]; then
        result=FAILED
        touch "$work/failed"
    fi
    line=$(printf '%s  %-24s %5ss' "$result" "$name" "$took_s")
    if [ "$took_s" -gt $((STAGE_LIMIT_MINUTES * 60)) ]; then
        line+="  over $STAGE_LIMIT_MINUTES minutes: split it"
    fi
    echo "$line" | tee -a "$work/results"
    if [ "$result" = passed ] && tree_is_commit; then
        mkdir -p "build/ci/$commit"
        echo "$line" >"build/ci/$commit/$name"
    fi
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
    run "$@" >"$work/background.log" 2>&1 &
    background=$!
}

wait_for_background() {
    wait "$background" || touch "$work/failed"
    cat "$work/background.log"
}
