// locks.go PORT PORT: a lock of SET NX and a script, with Redigo. It prints each reply.
package main

import (
	"fmt"
	"os"

	"github.com/gomodule/redigo/redis"
)

func main() {
	release := redis.NewScript(1, "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0")
	first, _ := redis.Dial("tcp", "127.0.0.1:"+os.Args[1])
	second, _ := redis.Dial("tcp", "127.0.0.1:"+os.Args[2])
	fmt.Println(first.Do("SET", "go", "a", "NX", "PX", 600000))
	fmt.Println(second.Do("SET", "go", "b", "NX"))
	fmt.Println(release.Do(second, "go", "b"))
	fmt.Println(release.Do(second, "go", "a"))
}
