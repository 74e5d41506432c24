// The load for Node.js that ../web_clients.py describes. Its peers are etcd3, and Redlock with three servers.
import { createInterface } from 'node:readline';

// Each returns a function that acquires a lock and releases it.
const clients = {
  async dlock(address) {
    const dlock = new (await import('./dlock.cjs')).Dlock(address);
    return (name) => dlock.withLock(name, { waitMs: 60000 }, () => {});
  },
  async etcd3(address) {
    const etcd = new (await import('etcd3')).Etcd3({ hosts: address });
    return (name) => etcd.lock(name).do(() => {});
  },
  async Redlock(addresses) {
    const { default: Redis } = await import('ioredis');
    const { default: Redlock } = await import('redlock');
    const redlock = new Redlock(addresses.split(',').map((address) => new Redis(`redis://${address}`)));
    return (name) => redlock.using([name], 30000, async () => {});
  },
};

const takeTurn = await clients[process.argv[2]](process.argv[3]);
for await (const line of createInterface({ input: process.stdin })) {
  const [users, seconds] = line.split(' ').map(Number);
  const begin = performance.now();
  let turns = 0;
  await Promise.all(Array.from({ length: users }, async (_, user) => {
    for (; performance.now() - begin < 1000 * seconds; turns++) await takeTurn(`node/${user}`);
  }));
  console.log(turns, (performance.now() - begin) / 1000);
}
process.exit(0);
