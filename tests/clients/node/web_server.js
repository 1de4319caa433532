// A web server that returns the price of each upload, order and bid. Its argument is the port.
const { createServer } = require("node:http");
const { buffer } = require("node:stream/consumers");
const { gunzipSync, gzipSync } = require("node:zlib");
const { WebSocketServer } = require("ws");

const JSON_TYPE = { "Content-Type": "application/json" };

async function respond(request, response) {
  const body = await buffer(request);
  if (request.url === "/uploads") {
    const form = await new Response(body, { headers: request.headers }).formData();
    const { price } = JSON.parse(await form.get("order").text());
    response.writeHead(200, JSON_TYPE).end(JSON.stringify({ price }));
  } else if (request.url === "/orders") {
    const order = JSON.parse(gunzipSync(body));
    response.writeHead(200, { ...JSON_TYPE, "Content-Encoding": "gzip" }).end(gzipSync(JSON.stringify(order)));
  } else {
    response.writeHead(200, { "Content-Type": "text/html" }).end('<!doctype html><link rel="icon" href="data:,">');
  }
}

const server = createServer((request, response) => {
  respond(request, response).catch((error) => response.writeHead(400).end(error.message));
});

const plain = new WebSocketServer({ noServer: true });
const compressed = new WebSocketServer({ noServer: true, perMessageDeflate: { threshold: 0 } });
server.on("upgrade", (request, socket, head) => {
  const sockets = request.url === "/compressed" ? compressed : plain;
  sockets.handleUpgrade(request, socket, head, (peer) => {
    peer.on("message", (bid) => peer.send(bid.toString()));
    peer.on("error", console.error);
  });
});

server.listen(process.argv[2], "127.0.0.1");
