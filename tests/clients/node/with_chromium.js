// Send a random price from a page in Chromium, and read it from the reply.
// The argument is "upload", or the path of a WebSocket.
const { chromium } = require("playwright-core");
const { randomPrice } = require("./prices");

async function upload({ price }) {
  const form = new FormData();
  form.append("order", new File([JSON.stringify({ item: "lamp", price })], "order.json", { type: "application/json" }));
  const reply = await fetch("/uploads", { method: "POST", body: form });
  return (await reply.json()).price;
}

function bid({ price, path }) {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(`ws://${location.host}${path}`);
    socket.onopen = () => socket.send(JSON.stringify({ item: "lamp", price }));
    socket.onmessage = (message) => resolve(JSON.parse(message.data).price);
    socket.onclose = (event) => reject(new Error(`the WebSocket was closed with ${event.code}`));
  });
}

async function main(path) {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    // Chromium must not look up its vendor's hosts.
    args: ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
  });
  try {
    const page = await browser.newPage();
    await page.goto(process.env.SHOP_URL);
    const price = await page.evaluate(path === "upload" ? upload : bid, { price: randomPrice(), path });
    console.log(`got ${price}`);
  } finally {
    await browser.close();
  }
}

main(process.argv[2]);
