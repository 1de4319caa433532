FROM straybit-application-node-red
RUN useradd --system --uid 1000 --home-dir /usr/src/node-red node-red && install -d -o node-red /data
USER node-red
WORKDIR /usr/src/node-red
EXPOSE 1880
HEALTHCHECK CMD node -e 'fetch("http://localhost:1880/").then((reply) => process.exit(reply.ok ? 0 : 1))'
ENTRYPOINT ["node", "node_modules/node-red/red.js", "--userDir", "/data", "flows.json"]
