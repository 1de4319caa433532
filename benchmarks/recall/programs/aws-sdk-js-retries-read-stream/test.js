const assert = require("node:assert");
const fs = require("node:fs");
const test = require("node:test");
const { S3 } = require("@aws-sdk/client-s3");

const s3 = new S3({
  endpoint: process.env.STORE_URL,
  forcePathStyle: true,
  region: "us-east-1",
  credentials: { accessKeyId: "tester", secretAccessKey: "unused" },
});

const upload = (source, name) =>
  s3.putObject({ Bucket: "shop", Key: name, Body: fs.createReadStream(source) });

test("upload", async () => {
  const [source, name] = ["store/shop/prices.csv", `${process.env.STRAYBIT_ID}.csv`];
  await upload(source, name);
  assert(fs.readFileSync(`store/shop/${name}`).equals(fs.readFileSync(source)));
});
