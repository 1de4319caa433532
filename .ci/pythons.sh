# The Pythons of .ci/run, and how it installs packages for them.

default_python() {
    make -s --eval 'which: ; @echo $(PYTHON)' which
}

# Print the path of this version of Python. Fail if it is the default one, or is not installed.
other_python() {
    local version=$1 python
    [[ $("$(default_python)" --version) != "Python $version."* ]] || return 1
    for python in "python$version" "${PYENV_ROOT:-$HOME/.pyenv}/versions/$version".*/bin/"python$version"; do
        if "$python" -c '' 2>/dev/null; then
            command -v "$python"
            return
        fi
    done
    echo "Python $version is not installed, so it is not tested." >&2
    return 1
}

# Let make install packages with uv, which is kept in this folder. uv takes a tenth of pip's time.
# It is not the Makefile's default, because it ignores a user's pip settings.
install_with_uv() {
    local folder=$1
    if ! "$folder/bin/uv" --version >/dev/null 2>&1; then
        "$(default_python)" -m venv --clear "$folder"
        "$folder/bin/pip" install --quiet --disable-pip-version-check uv
    fi
    export STRAYBIT_UV=$folder/bin/uv
    export STRAYBIT_INSTALL="$STRAYBIT_UV pip install --quiet --system-certs --python \$(BIN)/python"
}
