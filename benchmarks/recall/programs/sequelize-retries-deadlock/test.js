const assert = require("node:assert");
const test = require("node:test");
const { Sequelize } = require("sequelize");

const retry = process.env.FIXED ? { max: 1 } : { match: [/Deadlock/i], max: 3 };
const db = new Sequelize(`mysql://root@127.0.0.1:${process.env.PORT}/shop`, { retry, logging: false });

function place(id, cents) {
  return db.transaction(async (transaction) => {
    const options = { replacements: [id, cents], transaction };
    await db.query("INSERT INTO payment (ref, cents) VALUES (?, ?)", options);
    await db.query("INSERT INTO orders VALUES (?, ?)", options);
  });
}

test("order", async (context) => {
  context.after(() => db.close());
  const id = process.env.STRAYBIT_ID;
  await place(id, 1999);
  const [rows] = await db.query("SELECT cents FROM orders WHERE id = ?", { replacements: [id] });
  assert.equal(rows[0].cents, 1999);
});
