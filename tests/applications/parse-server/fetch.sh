conda mongodb=8.3.7
rm conda/bin/mongos
debs nodejs
# With --before, a new release of a dependency cannot break CI. Node uses the system's certificates, as apt and pip do.
NODE_OPTIONS=--use-openssl-ca npm install --prefix parse --before 2026-12-26 \
    --ignore-scripts --loglevel error --no-audit --no-fund parse-server@8.6.94
