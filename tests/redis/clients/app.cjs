// app.cjs PORT NAME: a worker with Redlock's using(). Every tenth section needs an extension behind 300 other keys.
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const Redlock = require("redlock5").default;

const redis = new Redis(Number(process.argv[2]), "127.0.0.1").on("error", () => {});
const redlock = new Redlock([redis], { retryCount: 0, automaticExtensionThreshold: 4000 }).on("error", () => {});
let sections = 0;

async function work(signal) {
  const begin = process.hrtime.bigint();
  if (++sections % 10 === 0) {
    await sleep(400);
    for (let key = 0; key < 300; key++) redlock.acquire([`own/${process.argv[3]}/${sections}/${key}`], 1000).catch(() => {});
    await sleep(200);
  }
  await sleep(3);
  if (!signal.aborted) console.log(`section ${begin} ${process.hrtime.bigint()}`);
}

(async () => {
  for (;;) await redlock.using(["order"], 4500, work).catch(() => {}).then(() => sleep(10));
})();
