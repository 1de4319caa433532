const Redis = require("ioredis");
const serve = require("./serve");

const fix = { reconnectOnError: (error) => error.message.startsWith("READONLY") };
const redis = new Redis(process.env.REDIS_URL, process.env.FIXED ? fix : {});
redis.on("error", (error) => console.error(error.message));

serve(
  (id, cents) => redis.hset("orders", id, cents),
  async (id) => Number(await redis.hget("orders", id)),
);
