<?php
// failures.php PORT: as failures.py.
require 'Illuminate/Cache/autoload.php';
require 'Illuminate/Redis/autoload.php';
require 'Malkusch/Lock/autoload.php';
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

foreach (['phpredis' => 'PHPRedisMutex', 'predis' => 'PredisMutex'] as $driver => $mutex) {
    $connect = fn () => new Illuminate\Redis\RedisManager(null, $driver, ['default' => ['host' => '127.0.0.1', 'port' => $argv[1]]]);
    $class = "malkusch\\lock\\mutex\\$mutex";
    foreach ([fn () => (new Illuminate\Cache\RedisStore($connect()))->lock($driver, 30)->get(),
              fn () => (new $class([$connect()->client()], $mutex, 30))->synchronized(fn () => true)] as $acquire) {
        try {
            echo $acquire() ? "acquired\n" : "held\n";
        } catch (malkusch\lock\exception\TimeoutException) {
            echo "held\n";
        } catch (Exception) {
            echo "throws\n";
        }
    }
}
