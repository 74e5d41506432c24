// Runs work under a lock of a dlock cluster, through dlock-web(8). The guide is dlock-clients(7).
//
//     const dlock = new Dlock('/run/dlock-web/http.sock');
//     await dlock.withLock('shop/deploy', { waitMs: 60000 }, ({ token, signal }) => deploy(token, signal));
//
// A lock is a lease: it expires unless it is renewed. A holder that is cut off gets no answer, so it must notice by its
// own clock that its time is running out. The signal of the work is then aborted, before another client can get the lock.
import { randomUUID } from 'node:crypto';
import http from 'node:http';
import https from 'node:https';
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';

const PATIENCE_MS = 12000; // for an answer. After 10 s, dlock-web says why it has none
const RETRY_PAUSE_MS = 200;
const LONGEST_WAIT_MS = 3600000; // that one request may ask for
const SHORTEST_RELEASE_MS = 1000;
const LONGEST_WITHDRAWAL_MS = 3000; // it delays a caller who has cancelled
const LONGEST_ANSWER = 65536;

/**
 * How a lock is acquired. Without any option, the client tries once for an exclusive lock.
 * @typedef {object} Options
 * @property {number} [waitMs] How long to wait in the queue of the lock. It may be Infinity.
 * @property {number} [ttlMs] The time of the lease, from 1 second to 24 hours. The default is 30 seconds.
 * @property {number} [lockDelayMs] If the lock is lost, nobody gets it for this time.
 * @property {number | 'shared'} [slots] How many holders may share the lock.
 * @property {string} [note] Up to 255 bytes for people.
 * @property {AbortSignal | null} [signal] Ends the wait. Later, it aborts the signal of the work.
 */

/**
 * What the work gets.
 * @typedef {object} Lock
 * @property {number} token The fencing token, which is higher than that of each earlier grant.
 * @property {AbortSignal} signal Tells the work to stop. If the lock is lost, its reason is a LostError.
 * @property {() => boolean} isHeld Reads the clock. So it is also right in code that keeps timers from firing.
 */

/** Says why work has not run, or has not run under its lock until the end. */
export class DlockError extends Error {
  /**
   * @param {string} lock
   * @param {string} message
   * @param {{ cause?: unknown }} [options]
   */
  constructor(lock, message, options) {
    super(message, options);
    this.name = this.constructor.name;
    /** The name of the lock. */
    this.lock = lock;
  }
}

/** Another client holds the lock, or held it until the wait was over. */
export class HeldError extends DlockError {}
/** The lock has ended before the work, or may have. If the work has thrown another error, that is the cause. */
export class LostError extends DlockError {}
/** dlock-web or its cluster did not answer in time. The work has not begun. */
export class NoAnswerError extends DlockError {}
/** The request is invalid, or a rule or a limit forbids it. */
export class RefusedError extends DlockError {}

/** Keeps its connections to one dlock-web. They do not keep the process alive. */
export class Dlock {
  /** @param {string} server A URL such as http://127.0.0.1:7480, or the absolute path of a Unix socket. */
  constructor(server) {
    /** @private */
    this.gateway = new Gateway(server);
  }

  /**
   * Acquires the lock, calls the work, and releases the lock when the work has settled.
   * If the lock did not last until then, this rejects with a LostError, whatever the work has returned.
   * @template T
   * @param {string} name
   * @param {Options} options
   * @param {(lock: Lock) => T | Promise<T>} work
   * @returns {Promise<T>}
   */
  async withLock(name, options, work) {
    if (typeof name !== 'string' || name === '' || typeof work !== 'function')
      throw new TypeError('withLock takes a name, options or {}, and a function');
    const wishes = checkOptions(options ?? {});
    const endpoint = new Endpoint(this.gateway, name);
    const lease = new Lease(endpoint, await endpoint.acquire(wishes), wishes.signal);
    await lease.start();

    let result;
    try {
      lease.stopWork.signal.throwIfAborted();
      result = await work({ token: lease.token, signal: lease.stopWork.signal, isHeld: () => lease.isHeld() });
    } catch (error) {
      const loss = await lease.finish();
      throw loss && loss !== error ? new LostError(name, loss.message, { cause: error }) : error;
    }
    const loss = await lease.finish();
    if (loss) throw loss;
    return result;
  }
}

/**
 * JSON would turn NaN and Infinity into null, which means the default. A misspelt option would be lost in silence too.
 * @param {Options} options
 */
function checkOptions({ waitMs = 0, ttlMs, lockDelayMs, slots, note, signal, ...others }) {
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`unknown option ${unknown}`);
  const numbers = { waitMs: waitMs === Infinity ? 0 : waitMs, ttlMs, lockDelayMs, slots: slots === 'shared' ? 0 : slots };
  for (const [key, value] of Object.entries(numbers))
    if (value !== undefined && !Number.isFinite(value)) throw new TypeError(`${key} must be a number`);

  const fields = { ttl_ms: ttlMs && Math.round(ttlMs), lock_delay_ms: lockDelayMs && Math.round(lockDelayMs), slots, note };
  return { waitMs: Math.max(0, waitMs), fields, signal: signal ?? undefined };
}

// --- requests ---

/** The fields of a grant, or those of a refusal. */
class Answer {
  /**
   * @param {number} status 0 if no answer has come.
   * @param {number} sentAt
   * @param {Record<string, unknown>} fields
   */
  constructor(status, sentAt, fields) {
    this.status = status;
    this.token = Number(fields.token);
    this.ttlMs = Number(fields.ttl_ms);
    // The lease counts from the request, because the answer may be late.
    this.expiresAt = sentAt + Number(fields.expires_ms);
    this.cause = fields.cause;
    this.detail = String(fields.detail ?? `status ${status}`);
    this.isFinal = status !== 0 && status < 500;
    this.isGrant = status >= 200 && status < 300 && this.token > 0 && this.ttlMs > 0 && this.expiresAt >= sentAt;
    this.isUnsent = false; // it did not reach dlock-web, so it has had no effect
    this.followsDoubt = false; // an earlier attempt may have had an effect
  }
}

/** @param {http.IncomingMessage} response */
async function readFields(response) {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk;
    if (text.length > LONGEST_ANSWER) break;
  }
  try {
    return Object(JSON.parse(text));
  } catch {
    return {}; // a proxy may answer with HTML, and then only the status counts
  }
}

/** Sends requests to dlock-web. fetch() cannot use a Unix socket. */
class Gateway {
  /** @param {string} server */
  constructor(server) {
    // An "@" in the path is the sign of a password with a slash. A part of that password would be taken for the host.
    if (!/^\/|^https?:\/\/[^/?#]+(\/[^@?#]*)?$/.test(server))
      throw new TypeError('the server must be the absolute path of a socket, or an http or https URL with any password percent-encoded');
    this.socketPath = server.startsWith('/') ? server : undefined;
    this.url = new URL(this.socketPath ? 'http://localhost' : server);
    this.protocol = this.url.protocol === 'https:' ? https : http;
    // dlock-web closes a connection after 30 idle seconds. This timeout ends only idle connections.
    this.agent = new this.protocol.Agent({ keepAlive: true, timeout: 20000 });
  }

  /**
   * Makes one request, and never rejects.
   * @param {{ method: string, path: string, body?: object }} request
   * @param {number} endAt
   * @param {AbortSignal} [signal]
   */
  async send({ method, path, body }, endAt, signal) {
    const sentAt = performance.now();
    const request = this.protocol.request(this.url, {
      method,
      path: this.url.pathname.replace(/\/+$/, '') + path,
      socketPath: this.socketPath,
      agent: this.agent,
      headers: { 'Content-Type': 'application/json' },
    });
    const giveUp = () => request.destroy(new Error('the request has timed out'));
    const timer = setTimeout(giveUp, Math.max(0, endAt - sentAt));
    signal?.addEventListener('abort', giveUp);
    try {
      /** @type {http.IncomingMessage} */
      const response = await new Promise((resolve, reject) => {
        request.on('response', resolve).on('error', reject).end(body && JSON.stringify(body));
      });
      return new Answer(response.statusCode ?? 0, sentAt, await readFields(response));
    } catch (error) {
      const { message, code, syscall } = /** @type {NodeJS.ErrnoException} */ (error);
      const isUnsent = syscall === 'connect' || code === 'ECONNREFUSED' || code === 'EPIPE';
      return Object.assign(new Answer(0, sentAt, { detail: message || code }), { isUnsent });
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', giveUp);
    }
  }
}

/**
 * Returns false if the signal is aborted.
 * @param {number} time
 * @param {AbortSignal} [signal]
 */
function sleepUntil(time, signal) {
  return delay(Math.max(0, time - performance.now()), true, { signal }).catch(() => false);
}

/**
 * Makes attempts until one has a final answer, or the time is over, or the signal is aborted.
 * Without a final answer, it returns the last one that came, because that says more than a timeout.
 * @param {number} endAt
 * @param {AbortSignal | undefined} signal
 * @param {() => Promise<Answer>} attempt
 */
async function repeat(endAt, signal, attempt) {
  let last = await attempt();
  while (!last.isFinal) {
    const nextAt = performance.now() + RETRY_PAUSE_MS;
    const isAwake = await sleepUntil(Math.min(nextAt, endAt), signal);
    if (!isAwake || nextAt >= endAt) break;

    const followsDoubt = last.followsDoubt || !last.isUnsent;
    const next = await attempt();
    if (next.status !== 0 || last.status === 0) last = next;
    last.followsDoubt = followsDoubt;
  }
  return last;
}

/**
 * @param {number} value
 * @param {number} least
 * @param {number} most
 */
function clamp(value, least, most) {
  return Math.min(Math.max(value, least), most);
}

// --- acquiring and releasing ---

/** One acquisition of one lock at dlock-web. */
class Endpoint {
  /**
   * @param {Gateway} gateway
   * @param {string} name
   */
  constructor(gateway, name) {
    this.gateway = gateway;
    this.name = name;
    this.path = `/v1/locks/${encodeURIComponent(name)}`;
    // Each repetition of the PUT has the same holder, so it finds the grant of an earlier one.
    this.holder = randomUUID();
  }

  /** @param {ReturnType<typeof checkOptions>} wishes */
  async acquire({ waitMs, fields, signal }) {
    signal?.throwIfAborted();
    const answer = await this.wait(fields, waitMs, signal);
    if (answer.isGrant) return answer;
    if (answer.status === 409) throw new HeldError(this.name, `${this.name} is held: ${answer.detail}`);
    if (answer.isFinal) throw new RefusedError(this.name, `${this.name} is refused: ${answer.detail}`);
    if (signal?.aborted) await this.withdraw(fields);
    throw this.explainSilence(answer, signal);
  }

  /**
   * @param {Answer} answer
   * @param {AbortSignal} [signal]
   * @returns {unknown}
   */
  explainSilence(answer, signal) {
    return signal?.aborted ? signal.reason : new NoAnswerError(this.name, `no answer about ${this.name}: ${answer.detail}`);
  }

  /**
   * Repeats the PUT until the end. Each attempt waits in the queue until waitEnd.
   * @param {object} fields
   * @param {number} waitEnd
   * @param {number} endAt
   * @param {AbortSignal} [signal]
   */
  put(fields, waitEnd, endAt, signal) {
    return repeat(endAt, signal, () => {
      const body = { ...fields, holder: this.holder, wait_ms: Math.round(clamp(waitEnd - performance.now(), 0, LONGEST_WAIT_MS)) };
      return this.gateway.send({ method: 'PUT', path: this.path, body }, endAt, signal);
    });
  }

  /**
   * Asks for the lock. A long wait is made of several parts, each of which joins the queue anew.
   * @param {object} fields
   * @param {number} waitMs
   * @param {AbortSignal} [signal]
   */
  async wait(fields, waitMs, signal) {
    const waitEnd = performance.now() + waitMs;
    for (;;) {
      const partEnd = Math.min(waitEnd, performance.now() + LONGEST_WAIT_MS);
      const answer = await this.put(fields, partEnd, partEnd + PATIENCE_MS, signal);
      // A repetition at the very end of a part does not wait, so its refusal is no timeout.
      const isPartOver = answer.cause === 'timed-out' || performance.now() >= partEnd;
      const isUndecided = !answer.isFinal || (answer.status === 409 && isPartOver);
      if (partEnd === waitEnd || !isUndecided || signal?.aborted) return answer;
    }
  }

  /**
   * Ends a wait that was cancelled. Its grant may have been on the way, and nobody would release that.
   * The same request without a wait replaces the first one, and tells whether this holder has the lock.
   * @param {object} fields
   */
  async withdraw(fields) {
    const now = performance.now();
    const answer = await this.put(fields, now, now + LONGEST_WITHDRAWAL_MS);
    if (answer.isGrant) await this.release(answer.token, LONGEST_WITHDRAWAL_MS);
  }

  /**
   * @param {number} token
   * @param {number} limitMs
   */
  release(token, limitMs) {
    const endAt = performance.now() + limitMs;
    return repeat(endAt, undefined, () => this.gateway.send({ method: 'DELETE', path: `${this.path}?token=${token}` }, endAt));
  }
}

// --- the lease ---

/**
 * Renews a lock, and tells its work to stop. Its times count from the sending of the last good request.
 * With a lease of 30 s, and an answer that promises 29.7 s:
 *
 *      6.7 s  renewAt: three fifths of the lease are left for attempts to renew
 *     24.7 s  stopAt: a sixth of the lease is left for the work to stop
 *     29.7 s  expiresAt: another client may get the lock
 */
class Lease {
  /**
   * @param {Endpoint} endpoint
   * @param {Answer} grant
   * @param {AbortSignal} [callerSignal]
   */
  constructor(endpoint, grant, callerSignal) {
    this.endpoint = endpoint;
    this.token = grant.token;
    this.ttlMs = grant.ttlMs;
    this.expiresAt = grant.expiresAt;
    /** @type {LostError | undefined} */
    this.loss = undefined;
    this.stopWork = new AbortController();
    // The caller's signal does not end the renewals, because work needs its lock until it has settled.
    this.stopRenewing = new AbortController();
    this.callerSignal = callerSignal;
    this.onCallerAbort = () => this.stopWork.abort(callerSignal?.reason);
  }

  get stopAt() {
    return this.expiresAt - this.ttlMs / 6;
  }

  get renewAt() {
    return this.stopAt - (this.ttlMs * 3) / 5;
  }

  /**
   * Records the first reason, and tells the work to stop. A loss is final.
   * @param {string} detail
   */
  lose(detail) {
    if (!this.loss) this.loss = this.describeLoss(detail);
    this.stopWork.abort(this.loss);
  }

  /** @param {string} detail */
  describeLoss(detail) {
    return new LostError(this.endpoint.name, `${this.endpoint.name} is lost: ${detail}`);
  }

  /** Reads the clock, because no timer fires while the process is frozen, or while code blocks. */
  isHeld() {
    if (this.stopRenewing.signal.aborted) return false;
    if (performance.now() >= this.stopAt) this.lose('it was not renewed in time');
    return !this.loss;
  }

  /**
   * @param {number} endAt
   * @param {AbortSignal} [signal]
   */
  renew(endAt, signal) {
    const request = { method: 'POST', path: this.endpoint.path, body: { token: this.token } };
    // A connection can hang. A new one may work.
    const attempt = () => this.endpoint.gateway.send(request, Math.min(endAt, performance.now() + this.ttlMs / 3), signal);
    return repeat(endAt, signal, attempt);
  }

  /**
   * Starts the renewals. If it rejects, it has released the lock.
   * A grant after a long wait proves little time, because its request is old. So that grant is renewed first.
   */
  async start() {
    if (performance.now() >= this.renewAt && !this.callerSignal?.aborted) {
      const answer = await this.renew(performance.now() + PATIENCE_MS, this.callerSignal);
      if (!answer.isGrant) {
        await this.release();
        throw answer.isFinal ? this.describeLoss(answer.detail) : this.endpoint.explainSilence(answer, this.callerSignal);
      }
      this.expiresAt = answer.expiresAt;
    }
    if (this.callerSignal?.aborted) {
      await this.release();
      throw this.callerSignal.reason;
    }
    this.callerSignal?.addEventListener('abort', this.onCallerAbort);
    if (this.isHeld()) this.keepRenewing();
  }

  async keepRenewing() {
    const { signal } = this.stopRenewing;
    while ((await sleepUntil(this.renewAt, signal)) && this.isHeld()) {
      const answer = await this.renew(this.stopAt, signal);
      if (signal.aborted) return;

      if (!answer.isFinal) this.lose(`it was not renewed in time: ${answer.detail}`);
      else if (!answer.isGrant) this.lose(answer.detail);
      else if (this.isHeld()) this.expiresAt = answer.expiresAt;
    }
  }

  release() {
    return this.endpoint.release(this.token, clamp(this.expiresAt - performance.now(), SHORTEST_RELEASE_MS, PATIENCE_MS));
  }

  /**
   * Releases the lock. Returns the loss if the lock has not lasted until now.
   * A release that gets no answer is no error: the work had its lock, and the lease expires by itself.
   */
  async finish() {
    this.isHeld();
    this.stopRenewing.abort();
    this.callerSignal?.removeEventListener('abort', this.onCallerAbort);

    // An operator has broken the lock since the last renewal. But a repeated release also gets 404 after its success.
    const answer = await this.release();
    const wasGone = answer.status === 404 && !answer.followsDoubt;
    return this.loss ?? (wasGone ? this.describeLoss(answer.detail) : undefined);
  }
}
