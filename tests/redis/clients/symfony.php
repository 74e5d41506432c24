<?php
// symfony.php PORT PORT: Symfony's Lock with the store of the examples, through two gateways. It prints each fact that it has seen.
require 'Symfony/Component/Lock/autoload.php';
require __DIR__ . '/../../../packaging/examples/DlockStore.php';

use Symfony\Component\Lock\Exception\{LockAcquiringException, LockConflictedException};
use Symfony\Component\Lock\LockFactory;

const LONG_S = 600;

function connect(string $port): Redis
{
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) $port);
    return $redis;
}

function must(bool $fact): void
{
    $fact or throw new Exception('not so');
}

function throws(string $class, callable $action): bool
{
    try {
        $action();
    } catch (Exception $error) {
        return $error instanceof $class ? true : throw $error;
    }
    return false;
}

[$redis, $other] = [connect($argv[1]), connect($argv[2])];
[$here, $there] = [new LockFactory(new DlockStore($redis)), new LockFactory(new DlockStore($other))];

[$first, $second] = [$here->createLock('report', LONG_S), $there->createLock('report', LONG_S)];
must($first->acquire() && $first->acquire() && $first->isAcquired() && !$second->acquire() && !$second->isAcquired());
$second->release();
must($first->isAcquired());
$first->release();
must(!$first->isAcquired() && $second->acquire());
echo "excludes\n";

$second->refresh(10 * LONG_S);
must($redis->ttl('report') > LONG_S);
$second->refresh(LONG_S);
must($redis->ttl('report') <= LONG_S && throws(LockConflictedException::class, fn () => $first->refresh()));
echo "extends\n";

$other->pexpire('report', 1);
while ($redis->exists('report')) {
    usleep(10000);
}
must(throws(LockConflictedException::class, fn () => $second->refresh()) && !$redis->exists('report'));
must($first->acquire());
$second->release();
must($first->isAcquired());
echo "expires\n";

$redis->pexpire('report', 300);
must($second->acquire(true) && !$first->isAcquired());
echo "waits\n";

// The gateway refuses a time of 0. No error may look like a lock that another client holds.
must(throws(LockAcquiringException::class, fn () => (new LockFactory(new DlockStore($redis, 0)))->createLock('free')->acquire()));
echo "fails\n";
