// locks.cjs PORT PORT: each library excludes, releases, expires and extends through two gateways.
const assert = require("node:assert/strict");
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");

const ports = process.argv.slice(2).map(Number);
const urls = ports.map((port) => `redis://127.0.0.1:${port}`);
const plain = urls.map((url) => new Redis(url));
const LONG_MS = 600000;

// acquire(gateway, ms) gives a lock or null. extend(lock, ms) gives the extended lock.
async function check(name, keys, { acquire, extend, release }) {
  let lock = await acquire(0, LONG_MS);
  assert(lock && !(await acquire(1, LONG_MS)) && !(await acquire(0, LONG_MS)), name);
  lock = await extend(lock, 2 * LONG_MS);
  for (const key of keys) assert((await plain[1].pttl(key)) > LONG_MS, name);
  await release(lock);
  const begin = performance.now();
  const expired = await acquire(1, 2000);
  assert(expired, name);
  while (!(lock = await acquire(0, LONG_MS))) await sleep(20);
  assert(performance.now() - begin >= 2000, name);
  await release(expired).catch(() => {});
  assert.equal(await plain[1].exists(...keys), keys.length, name);
  await release(lock);
  assert.equal(await plain[1].exists(...keys), 0, name);
  console.log(name);
}

function checkRedlock(name, Redlock, clients, keys) {
  const redlocks = clients.map((client) => new Redlock([client], { retryCount: 0 }));
  return check(name, keys, {
    acquire: (gateway, ms) => redlocks[gateway].acquire(keys, ms).catch(() => null),
    extend: (lock, ms) => lock.extend(ms),
    release: (lock) => (lock.release ? lock.release() : lock.unlock()),
  });
}

async function main() {
  const redlocks = {
    "redlock 4": require("redlock4"),
    "redlock 5": require("redlock5").default,
    sesamecare: require("@sesamecare-oss/redlock").Redlock,
  };
  for (const [name, Redlock] of Object.entries(redlocks)) {
    await checkRedlock(`${name}, one key`, Redlock, plain, ["one"]);
    await checkRedlock(`${name}, two keys`, Redlock, plain, ["one", "two"]);
  }

  const { Mutex } = require("redis-semaphore");
  const take = async (gateway, lockTimeout, more) => {
    const mutex = new Mutex(plain[gateway], "job", { lockTimeout, acquireAttemptsLimit: 1, refreshInterval: 0, ...more });
    return (await mutex.tryAcquire()) ? mutex : null;
  };
  await check("redis-semaphore", ["mutex:job"], {
    acquire: take,
    // A mutex that another one has acquired begins with a refresh.
    extend: (mutex, ms) => take(1, ms, { identifier: mutex.identifier, acquiredExternally: true, refreshInterval: LONG_MS }),
    release: (mutex) => mutex.release(),
  });

  const Redis6 = require("ioredis6");
  await checkRedlock("ioredis 6", redlocks["redlock 5"], urls.map((url) => new Redis6(url)), ["six"]);

  const clients = await Promise.all(urls.map((url) => require("redis").createClient({ url }).connect()));
  const release = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end";
  await check("redis 6", ["node"], {
    acquire: async (gateway, ms) => {
      const value = String(Math.random());
      return (await clients[gateway].set("node", value, { condition: "NX", expiration: { type: "PX", value: ms } })) && value;
    },
    extend: async (value, ms) => (await clients[1].pExpire("node", ms)) && value,
    release: (value) => clients[1].eval(release, { keys: ["node"], arguments: [value] }),
  });
}

main().then(() => process.exit(0));
