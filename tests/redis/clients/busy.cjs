// busy.cjs PORT NAME: a service with one connection. 100 requests a second want the same key, and others take free keys.
// It prints each section, and a line for each fault.
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const Redlock = require("redlock5").default;

const options = { retryStrategy: () => 20, maxRetriesPerRequest: null };
const redis = new Redis(Number(process.argv[2]), "127.0.0.1", options).on("error", () => {});
const redlock = new Redlock([redis], { automaticExtensionThreshold: 3000 }).on("error", () => {});
let keys = 0;

// It lasts longer than its lock, so it needs extensions.
async function work(signal) {
  // Redlock counts the time of a lock from its first attempt. After many retries it aborts at once, and never extends.
  await sleep(10);
  if (signal.aborted) return;
  const begin = process.hrtime.bigint();
  await sleep(4500);
  console.log(`${signal.aborted ? "aborted" : "section"} ${begin} ${process.hrtime.bigint()}`);
}

async function takeFreeKey() {
  const key = `own/${process.argv[3]}/${keys++}`;
  if ((await redis.set(key, "mine", "PX", 60000, "NX")) !== "OK") console.log(`looks-held ${key}`);
  if (keys % 10 === 0) await redis.set(`alive/${process.argv[3]}`, "yes", "NX");
}

setInterval(() => redlock.using(["report"], 4000, work).catch(() => {}), 10);
// Several are always on their way, and their replies come one by one.
for (let taker = 0; taker < 4; taker++)
  (async () => {
    for (;;) await takeFreeKey().catch(() => {});
  })();
