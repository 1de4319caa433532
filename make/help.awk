# Prints each "### heading" of a Makefile, and each target that has a "## description".
/^### / { print "\n" substr($0, 5) }

/^[a-z0-9-]+:.*## / {
    name = $1
    sub(/:.*/, "", name)
    sub(/.*## /, "")
    printf "  %-18s %s\n", name, $0
}
