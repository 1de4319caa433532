conda mongodb=8.3.7
rm conda/bin/mongos
debs nodejs
npm install --prefix parse --ignore-scripts --loglevel error --no-audit --no-fund parse-server@8.6.94
