// A gRPC server that returns each order. Its argument is the port.
const grpc = require("@grpc/grpc-js");
const { loadSync } = require("@grpc/proto-loader");

const { Shop } = grpc.loadPackageDefinition(loadSync(`${__dirname}/shop.proto`));
const server = new grpc.Server();
server.addService(Shop.service, { bill: (call, reply) => reply(null, call.request) });
server.bindAsync(`127.0.0.1:${process.argv[2]}`, grpc.ServerCredentials.createInsecure(), (error) => {
  if (error) throw error;
});
