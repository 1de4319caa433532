// Sign up, log in, save a private expense, and find it in the user's list.
import assert from "node:assert/strict";
import { randomInt, randomUUID } from "node:crypto";

const api = `http://127.0.0.1:${process.env.PORT}/parse`;
const headers = { "X-Parse-Application-Id": "shop", "Content-Type": "application/json" };

async function call(method, path, body) {
  const signal = AbortSignal.timeout(20_000);
  const response = await fetch(api + path, { method, headers, signal, body: JSON.stringify(body) });
  const answer = await response.json();
  assert.ok(response.ok, `${method} ${path}: ${JSON.stringify(answer)}`);
  return answer;
}

const account = { username: `user-${randomUUID()}`, password: "correct-horse" };
await call("POST", "/users", account);
const user = await call("POST", "/login", account);
headers["X-Parse-Session-Token"] = user.sessionToken;

const amount = randomInt(1000, 10000) / 100;
const ACL = { [user.objectId]: { read: true, write: true } };
await call("POST", "/classes/Expense", { label: "Train ticket", amount, ACL });

const { results } = await call("GET", "/classes/Expense");
assert.deepEqual(results.map((expense) => expense.amount), [amount]);
