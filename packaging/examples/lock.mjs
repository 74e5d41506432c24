// Holds a lock through dlock-web(8), with Node.js 18 or later. Run it with "node lock.mjs [SERVER]".
// SERVER is a URL such as http://dlock:7480, or a socket such as /run/dlock-web/http.sock.
// The signal tells the work to stop if the lock is lost, or if no renewal succeeds in time.
import { randomUUID } from "node:crypto";
import { request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const server = process.argv[2] ?? "http://127.0.0.1:7480";

// fetch() cannot use a Unix socket.
function send(method, path, body, signal) {
  const socketPath = server.startsWith("/") ? server : undefined;
  const options = { socketPath, method, path, signal, headers: { "Content-Type": "application/json" } };
  return new Promise((resolve, reject) => {
    request(socketPath ? "http://localhost" : server, options, resolve).on("error", reject).end(JSON.stringify(body));
  });
}

// Repeats a request for up to this time after status 503 or a lost connection, as when dlock-web restarts.
async function repeat(patience_ms, attempt) {
  const end = performance.now() + patience_ms;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const isRefused = error.cause < 500;
      if (isRefused || performance.now() >= end) throw error;
    }
    await sleep(250);
  }
}

async function withLock(name, work, ttl_ms = 30000, wait_ms = 60000) {
  const path = `/v1/locks/${encodeURIComponent(name)}`;
  async function ask(method, body, query = "") {
    const timeout = AbortSignal.timeout(Math.ceil(ttl_ms / 3) + (body?.wait_ms ?? 0));
    const answer = await send(method, path + query, body, timeout);
    const content = await text(answer);
    const fields = content ? JSON.parse(content) : {};
    if (answer.statusCode >= 300) throw new Error(fields.detail, { cause: answer.statusCode });
    return fields;
  }

  // Each attempt has the same holder, so it finds the lock that an earlier one has acquired.
  const holder = randomUUID();
  const waitEnds = performance.now() + wait_ms;
  const waitLeft = () => Math.max(0, Math.floor(waitEnds - performance.now()));
  const { token } = await repeat(wait_ms + ttl_ms / 3, () => ask("PUT", { holder, ttl_ms, wait_ms: waitLeft() }));
  const held = new AbortController();
  const lose = () => held.abort(new Error(`${name} is lost`));
  let deadline, renewals;
  async function renew() {
    // The lease counts from the request, because the answer may be late.
    const asked = performance.now();
    const { expires_ms } = await ask("POST", { token });
    clearTimeout(deadline);
    deadline = setTimeout(lose, asked + expires_ms - performance.now()).unref();
  }

  try {
    await repeat(ttl_ms, renew);
    renewals = setInterval(() => repeat(ttl_ms / 3, renew).catch((error) => {
      if (error.cause === 404) lose();
    }), ttl_ms / 3);
    const result = await work(token, held.signal);
    held.signal.throwIfAborted();
    return result;
  } finally {
    clearInterval(renewals);
    clearTimeout(deadline);
    // A repeated DELETE gets 404 if the first one was carried out. If all of them fail, the lease expires.
    await repeat(ttl_ms, () => ask("DELETE", undefined, `?token=${token}`)).catch(() => {});
  }
}

await withLock("shop/deploy", async (token, signal) => {
  console.log(`working with token ${token}`);
  await sleep(1000, null, { signal });
});
