// Holds a lock through dlock-web(8), with Node.js 18 or later. Run it with "node lock.mjs".
// The signal tells the work to stop if the lock is lost, or if no renewal succeeds in time.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

async function withLock(name, work, ttl_ms = 30000, wait_ms = 60000) {
  const url = `http://127.0.0.1:7480/v1/locks/${encodeURIComponent(name)}`;
  async function ask(method, body, query = "") {
    const answer = await fetch(url + query, {
      method,
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(Math.ceil(ttl_ms / 3) + (body?.wait_ms ?? 0)),
    });
    const fields = answer.status === 204 ? {} : await answer.json();
    if (!answer.ok) throw new Error(fields.detail, { cause: answer.status });
    return fields;
  }

  const { token } = await ask("PUT", { holder: randomUUID(), ttl_ms, wait_ms });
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
    await renew();
    renewals = setInterval(() => renew().catch((error) => {
      if (error.cause === 404) lose();
    }), ttl_ms / 3);
    const result = await work(token, held.signal);
    held.signal.throwIfAborted();
    return result;
  } finally {
    clearInterval(renewals);
    clearTimeout(deadline);
    // If this fails, the lease expires.
    await ask("DELETE", undefined, `?token=${token}`).catch(() => {});
  }
}

await withLock("shop/deploy", async (token, signal) => {
  console.log(`working with token ${token}`);
  await sleep(1000, null, { signal });
});
