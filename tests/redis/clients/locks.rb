# locks.rb PORT PORT: a lock of SET NX and a script, with redis-rb.
require "redis"

RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
first, second = ARGV.map { |port| Redis.new(host: "127.0.0.1", port: port.to_i) }
seen = [first.set("ruby", "a", nx: true, px: 600_000), second.set("ruby", "b", nx: true),
        second.eval(RELEASE, ["ruby"], ["b"]), second.eval(RELEASE, ["ruby"], ["a"])]
puts seen == [true, false, 0, 1] ? "redis-rb" : seen.inspect
