<?php
// Exclusive locks for Symfony, through dlock-redis(8) and phpredis. Use it in the place of RedisStore:
//
//     $redis = new Redis();
//     $redis->connect('127.0.0.1', 7479);
//     $lock = (new LockFactory(new DlockStore($redis)))->createLock('report', 30);

use Symfony\Component\Lock\Exception\{LockConflictedException, LockStorageException};
use Symfony\Component\Lock\{Key, PersistingStoreInterface, Store\ExpiringStoreTrait};

final class DlockStore implements PersistingStoreInterface
{
    use ExpiringStoreTrait;

    // In these scripts, ARGV[1] is the value of this holder, and ARGV[2] is the time to live.
    private const IS_MINE = "redis.call('get', KEYS[1]) == ARGV[1]";
    private const EXTEND = "redis.call('set', KEYS[1], ARGV[1], 'ifeq', ARGV[1], 'px', ARGV[2])";
    private const ACQUIRE = "redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2]) or " . self::EXTEND;

    // Symfony first acquires a lock for $initialTtl seconds, and then sets the lock's own time.
    public function __construct(private \Redis $redis, private float $initialTtl = 300.0) {}

    public function save(Key $key): void { $this->hold($key, self::ACQUIRE, $this->initialTtl); }

    public function putOffExpiration(Key $key, float $ttl): void { $this->hold($key, self::EXTEND, $ttl); }

    public function delete(Key $key): void { $this->test($key, self::IS_MINE . " and redis.call('del', KEYS[1])"); }

    public function exists(Key $key): bool { return $this->test($key, self::IS_MINE); }

    private function hold(Key $key, string $condition, float $ttl): void
    {
        // The time counts from before the request, because the answer may be late.
        $key->reduceLifetime($ttl);
        if (!$this->test($key, $condition, (int) ceil($ttl * 1000))) {
            throw new LockConflictedException();
        }
        $this->checkNotExpired($key);
    }

    // Evaluates a condition in Lua. An error of the gateway throws, so that it never counts as "false".
    private function test(Key $key, string $condition, int $ttlMs = 0): bool
    {
        if (!$key->hasState(self::class)) {
            $key->setState(self::class, bin2hex(random_bytes(16)));
        }
        $words = [(string) $key, $key->getState(self::class), $ttlMs];
        $result = $this->redis->eval("return ($condition) and 1 or 0", $words, 1);
        return is_int($result) ? $result === 1 : throw new LockStorageException((string) $this->redis->getLastError());
    }
}
