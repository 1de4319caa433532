// Store a random price in a NUMERIC column with node-postgres, and read it back.
const { Client } = require("pg");
const { randomPrice } = require("./prices");

async function main() {
  const db = new Client(process.env.DATABASE_URL);
  await db.connect();
  const inserted = await db.query("INSERT INTO orders (price) VALUES ($1) RETURNING id", [randomPrice()]);
  const selected = await db.query("SELECT price FROM orders WHERE id = $1", [inserted.rows[0].id]);
  console.log(`got ${selected.rows[0].price}`);
  await db.end();
}

main();
