// The load for Go that ../web_clients.py describes. Its peer is the client of etcd.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"dlock"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

// A turn acquires a lock and releases it.
type turn func(name string) error

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func withDlock(address string) turn {
	client := dlock.New(address)
	return func(name string) error {
		return client.Do(context.Background(), name, dlock.Options{Wait: time.Minute}, func(ctx context.Context, _ uint64) error {
			return ctx.Err()
		})
	}
}

// All users share one session, which is the fastest way if each has its own lock.
func withEtcd(address string) turn {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
	must(err)
	session, err := concurrency.NewSession(client)
	must(err)
	return func(name string) error {
		mutex := concurrency.NewMutex(session, "/"+name)
		if err := mutex.Lock(context.Background()); err != nil {
			return err
		}
		return mutex.Unlock(context.Background())
	}
}

func main() {
	takeTurn := map[string]func(string) turn{"dlock": withDlock, "etcd": withEtcd}[os.Args[1]](os.Args[2])
	var users, seconds int
	for _, err := fmt.Scan(&users, &seconds); err == nil; _, err = fmt.Scan(&users, &seconds) {
		var all sync.WaitGroup
		var turns atomic.Int64
		begin := time.Now()
		for user := 0; user < users; user++ {
			all.Add(1)
			go func(name string) {
				defer all.Done()
				for ; time.Since(begin) < time.Duration(seconds)*time.Second; turns.Add(1) {
					must(takeTurn(name))
				}
			}(fmt.Sprint("go/", user))
		}
		all.Wait()
		fmt.Println(turns.Load(), time.Since(begin).Seconds())
	}
}
