// failures.cjs PORT: as failures.py. Redlock throws for a held lock too.
const url = `redis://127.0.0.1:${process.argv[2]}`;
const connect = (name) => new (require(name))(url, { maxRetriesPerRequest: 1 }).on("error", () => {});
const redlock = (Redlock, key) => new Redlock([connect("ioredis")], { retryCount: 0 }).on("error", () => {}).acquire([key], 30000);
const attempts = [
  redlock(require("redlock4"), "four"),
  redlock(require("redlock5").default, "five"),
  redlock(require("@sesamecare-oss/redlock").Redlock, "sesamecare"),
  new (require("redis-semaphore").Mutex)(connect("ioredis"), "job", { acquireAttemptsLimit: 1 }).tryAcquire(),
  connect("ioredis6").set("six", "v", "NX"),
  require("redis").createClient({ url, socket: { reconnectStrategy: false } }).on("error", () => {}).connect()
    .then((client) => client.set("node", "v", { condition: "NX" })),
];

Promise.all(attempts.map((attempt) => attempt.then((got) => (got ? "acquired" : "held"), () => "throws"))).then((words) => {
  console.log(words.join("\n"));
  process.exit(0);
});
