// Store a random price in a DOUBLE column with mysql2, and read it back.
const mysql = require("mysql2/promise");
const { randomPrice } = require("./prices");

async function main() {
  const db = await mysql.createConnection(process.env.MYSQL_URL);
  const [inserted] = await db.execute("INSERT INTO quotes (price) VALUES (?)", [randomPrice()]);
  const [rows] = await db.execute("SELECT price FROM quotes WHERE id = ?", [inserted.insertId]);
  console.log(`got ${rows[0].price}`);
  await db.end();
}

main();
