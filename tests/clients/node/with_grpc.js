// Send a random price as a double with grpc-js, and read it from the reply.
const grpc = require("@grpc/grpc-js");
const { loadSync } = require("@grpc/proto-loader");
const { randomPrice } = require("./prices");

const { Shop } = grpc.loadPackageDefinition(loadSync(`${__dirname}/shop.proto`));
const shop = new Shop(process.env.SHOP_ADDRESS, grpc.credentials.createInsecure());
shop.bill({ item: "lamp", price: randomPrice() }, (error, order) => {
  if (error) throw error;
  console.log(`got ${order.price}`);
  shop.close();
});
