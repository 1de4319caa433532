const redis = require("redis").createClient({ url: process.env.REDIS_URL });
const serve = require("./serve");

if (process.env.FIXED) redis.on("error", (error) => console.error(error.message));

redis.connect().then(() =>
  serve(
    (id, cents) => redis.hSet("orders", id, cents),
    async (id) => Number(await redis.hGet("orders", id)),
  ),
);
