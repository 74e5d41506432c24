// The program for Node.js that ../languages.py describes.
import { execSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Dlock, HeldError, LostError, NoAnswerError, RefusedError, SkippedError } from 'dlock-client';

const settings = Object.fromEntries(process.argv.slice(2).map((word) => /^(\w+)=(.*)$/s.exec(word).slice(1)));
const say = (...words) => writeSync(1, `${words.join(' ')}\n`);

function number(name) {
  const text = settings[name];
  return { forever: Infinity, shared: 'shared' }[text] ?? (text && Number(text));
}

const options = {
  waitMs: number('wait'), ttlMs: number('ttl'), lockDelayMs: number('delay'), everyMs: number('every'), slots: number('slots'), note: settings.note,
};

function kindOf(error) {
  const kinds = { held: HeldError, skipped: SkippedError, lost: LostError, 'no-answer': NoAnswerError, refused: RefusedError };
  const other = error.name === 'AbortError' ? 'cancelled' : 'failed';
  return Object.keys(kinds).find((kind) => error instanceof kinds[kind]) ?? other;
}

const works = {
  none() {},
  fail() {
    throw new Error('a bug');
  },
  async steps() {
    for (let step = 0; step < 40; step++) {
      execSync(`sleep ${options.ttlMs / 20 / 1000}`);
      await sleep(0);
    }
  },
  // This blocks the event loop.
  deaf({ isHeld }) {
    readSync(0, Buffer.alloc(1));
    say('held', isHeld());
  },
};

async function hold(dlock) {
  const cancel = new AbortController();
  const lines = settings.work ? undefined : createInterface({ input: process.stdin }).on('line', () => cancel.abort());
  const finished = lines && once(lines, 'close');
  async function listen({ signal }) {
    signal.addEventListener('abort', () => say('stopped', Date.now(), kindOf(signal.reason)));
    await finished;
    await sleep(0, undefined, { signal });
  }

  try {
    await dlock.withLock(settings.lock, { ...options, signal: cancel.signal }, (lock) => {
      say('working', lock.token);
      return (works[settings.work] ?? listen)(lock);
    });
  } finally {
    if (lines) process.stdin.destroy();
  }
}

async function increment({ token }) {
  const [count, last] = readFileSync(settings.file, 'utf8').split(' ').map(Number);
  if (!(token > last)) throw new Error(`token ${token} after ${last}`);
  await sleep(1);
  writeFileSync(settings.file, `${count + 1} ${token}`);
}

function runAll(workers, work) {
  return Promise.all(Array.from({ length: workers }, (_, worker) => work(worker)));
}

function count(dlock) {
  return runAll(number('workers'), async () => {
    for (let round = 0; round < number('rounds'); round++) await dlock.withLock(settings.lock, { ...options, signal: null }, increment);
  });
}

function sayHolder(holder, error) {
  if (error) say('unknown');
  else if (holder) say('leader', holder.token, holder.host, holder.note);
  else say('nobody');
}

async function holder(dlock) {
  sayHolder(await dlock.holder(settings.lock));
}

function follow(dlock) {
  const cancel = new AbortController();
  process.stdin.on('end', () => cancel.abort()).resume();
  return dlock.follow(settings.lock, { signal: cancel.signal }, sayHolder);
}

async function takeTurns(dlock, lock, workers) {
  const end = performance.now() + 2000;
  let turns = 0;
  await runAll(workers, async () => {
    for (; performance.now() < end; turns++) await dlock.withLock(lock, options, () => {});
  });
  say('turns', turns);
}

// All workers have the same signal, which must not cause a warning.
async function crowd(dlock) {
  const { signal } = new AbortController();
  const lines = createInterface({ input: process.stdin });
  const over = once(lines, 'close');
  let all;
  for await (const line of lines) {
    const [lock, workers] = line.split(' ');
    if (workers) {
      await takeTurns(dlock, lock, Number(workers));
      continue;
    }
    let holding = 0;
    all = runAll(number('workers'), (worker) => dlock.withLock(`${settings.lock}-${worker % number('locks')}`, { ...options, signal }, () => {
      if (settings.hold && ++holding === number('workers')) say('gathered');
      return over;
    }));
    if (!settings.hold) say('gathered');
  }
  await all;
}

try {
  const dlock = new Dlock(settings.server);
  await runAll(number('warm') ?? 0, (worker) => dlock.withLock(`${settings.lock}-warm-${worker}`, {}, () => {}));
  await ({ count, holder, follow, crowd }[settings.work] ?? hold)(dlock);
  say('done ok');
} catch (error) {
  const facts = error.lock ? [error.code, error.temporary ? 'temporary' : 'lasting'] : [];
  say('done', kindOf(error), ...facts, error.message);
}
