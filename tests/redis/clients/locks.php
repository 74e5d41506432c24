<?php
// locks.php PORT PORT CACHE-PORT: each library excludes, releases and expires through two gateways. None of them extends.
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require 'Malkusch/Lock/autoload.php';
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

use malkusch\lock\exception\LockReleaseException;
use malkusch\lock\exception\TimeoutException;

const LONG_S = 600;
[$first, $second, $cachePort] = array_map('intval', array_slice($argv, 1));

function must(bool $fact): void
{
    if (!$fact) {
        throw new Exception('not so');
    }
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

// The cache of an application that has the settings of the manual.
function laravel(string $driver, int $port, int $cachePort)
{
    $app = new class extends ArrayObject {
        public function bound(): bool
        {
            return false;
        }
    };
    $app['config'] = ['cache.prefix' => 'app', 'cache.stores.redis' => ['driver' => 'redis', 'connection' => 'cache', 'lock_connection' => 'dlock']];
    $app['redis'] = new Illuminate\Redis\RedisManager($app, $driver, [
        'options' => ['prefix' => "{$driver}_"],
        'cache' => ['host' => '127.0.0.1', 'port' => $cachePort],
        'dlock' => ['host' => '127.0.0.1', 'port' => $port],
    ]);
    return (new Illuminate\Cache\CacheManager($app))->store('redis');
}

foreach (['phpredis', 'predis'] as $driver) {
    [$a, $b] = [laravel($driver, $first, $cachePort), laravel($driver, $second, $cachePort)];
    $lock = $a->lock('report', LONG_S);
    must($lock->get() && !$b->lock('report', LONG_S)->get() && !$b->lock('report')->release());
    must($a->put('page', str_repeat('x', 1000), LONG_S) && strlen($b->get('page')) == 1000);
    must($b->flush() && !$b->lock('report', LONG_S)->get());
    must($b->restoreLock('report', $lock->owner())->release() && $a->lock('report')->get());
    $b->lock('report')->forceRelease();
    $begin = hrtime(true);
    $expired = $a->lock('report', 1);
    must($expired->get());
    must($b->lock('report', LONG_S)->block((int) getenv('PATIENCE'), fn () => hrtime(true) - $begin >= 1e9 && !$expired->release()));
    must($a->lock('report', LONG_S)->get(fn () => true));
    echo "Laravel, $driver\n";
}

function mutex(string $driver, int $port, int $seconds)
{
    if ($driver == 'predis') {
        return new malkusch\lock\mutex\PredisMutex([new Predis\Client("tcp://127.0.0.1:$port")], 'mutex', $seconds);
    }
    $redis = new Redis();
    $redis->connect('127.0.0.1', $port);
    return new malkusch\lock\mutex\PHPRedisMutex([$redis], 'mutex', $seconds);
}

foreach (['phpredis', 'predis'] as $driver) {
    $isRefused = fn () => throws(TimeoutException::class, fn () => mutex($driver, $second, 1)->synchronized(fn () => true));
    must(mutex($driver, $first, LONG_S)->synchronized($isRefused));
    must(mutex($driver, $second, LONG_S)->synchronized(fn () => true));
    $begin = hrtime(true);
    $outlive = fn () => must(mutex($driver, $second, LONG_S)->synchronized(fn () => hrtime(true) - $begin >= 1e9));
    must(throws(LockReleaseException::class, fn () => mutex($driver, $first, 1)->synchronized($outlive)));
    echo "malkusch, $driver\n";
}
