conda nodejs=22
# With --before, a new release of a dependency changes no result. Node uses the system's certificates, as apt and pip do.
NODE_OPTIONS=--use-openssl-ca npm install --prefix node-red --before 2027-01-04 \
    --ignore-scripts --loglevel error --no-audit --no-fund node-red@4.1.18
