<?php
// app.php PORT NAME: a worker of a Laravel application. It prints each section, and each free lock that looks held.
require 'Illuminate/autoload.php';

use Illuminate\Support\Facades\Cache;

$app = new Illuminate\Foundation\Application(__DIR__);
$app->instance('config', new Illuminate\Config\Repository([
    'cache' => ['default' => 'redis', 'stores' => ['redis' => ['driver' => 'redis', 'lock_connection' => 'dlock']]],
    'database' => ['redis' => ['client' => 'phpredis', 'dlock' => ['host' => '127.0.0.1', 'port' => $argv[1]]]],
]));
$app->register(Illuminate\Redis\RedisServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$app->boot();

for ($round = 0; ; $round++) {
    try {
        if (!Cache::lock("own/$argv[2]/$round", 3)->get(fn () => true)) {
            echo "false-held\n";
        }
        $asked = hrtime(true);
        Cache::lock('order', 3)->get(function () use ($asked) {
            $begin = hrtime(true);
            usleep(3000);
            printf("section %d %d\n", $begin, min(hrtime(true), $asked + 3000000000));
        });
    } catch (RedisException) {
        $app['redis']->purge('dlock');
    }
    usleep(10000);
}
