// Store a random price as a Number with mongoose, and read it back.
const mongoose = require("mongoose");
const { randomPrice } = require("./prices");

async function main() {
  await mongoose.connect(process.env.MONGODB_URL);
  const Quote = mongoose.model("Quote", new mongoose.Schema({ price: Number }));
  const quote = await Quote.create({ price: randomPrice() });
  const stored = await Quote.findById(quote.id);
  console.log(`got ${stored.price}`);
  await mongoose.disconnect();
}

main();
