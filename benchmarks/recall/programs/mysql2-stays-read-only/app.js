const pool = require("mysql2/promise").createPool(process.env.DATABASE_URL);
const serve = require("./serve");

serve(
  (id, cents) => pool.query("INSERT IGNORE INTO orders VALUES (?, ?)", [id, cents]),
  async (id) => (await pool.query("SELECT cents FROM orders WHERE id = ?", [id]))[0][0]?.cents,
);
