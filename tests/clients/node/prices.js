// The amount that every client in this folder sends.
const { randomInt } = require("node:crypto");

// Print and return a price between 10.01 and 99.99.
exports.randomPrice = () => {
  const price = (100 * randomInt(10, 100) + randomInt(1, 100)) / 100;
  console.log(`sent ${price}`);
  return price;
};
