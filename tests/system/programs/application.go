// The application of application.py, with dlock's client for Go: application NAME STOP_SECONDS
//
// It is always busy, and needs TTL and CONTENDED in its environment. It writes the same notes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"shop/dlock"
)

var (
	client  = dlock.New("/run/dlock-web/http.sock")
	ttl     = seconds(os.Getenv("TTL"))
	options = dlock.Options{TTL: ttl, Wait: ttl}
	name    = os.Args[1]
)

func seconds(text string) time.Duration {
	duration, err := time.ParseDuration(text + "s")
	if err != nil {
		log.Fatal(err)
	}
	return duration
}

func note(suffix, line string) {
	file, err := os.OpenFile("/var/lib/applications/"+name+suffix, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	if _, err := fmt.Fprintln(file, line); err != nil {
		log.Fatal(err)
	}
}

func now() float64 { return float64(time.Now().UnixMicro()) / 1e6 }

func takeTurn(context.Context, uint64) error {
	begin := now()
	time.Sleep(100 * time.Millisecond)
	note(".turns", fmt.Sprintf("%f %f", begin, now()))
	return nil
}

func doNothing(context.Context, uint64) error { return nil }

// endAfterSignal returns a context that ends some time after SIGTERM.
func endAfterSignal(delay time.Duration) context.Context {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	life, end := context.WithCancel(context.Background())
	go func() {
		<-signals
		note("", "stopping")
		time.AfterFunc(delay, end)
	}()
	return life
}

func main() {
	life := endAfterSignal(seconds(os.Args[2]))
	err := client.Do(context.Background(), name, options, func(held context.Context, _ uint64) error {
		note("", "held")
		for life.Err() == nil {
			if err := client.Do(held, name+".second", options, doNothing); err != nil {
				return err
			}
			if err := client.Do(held, os.Getenv("CONTENDED"), options, takeTurn); err != nil {
				return err
			}
			time.Sleep(300 * time.Millisecond)
		}
		return nil
	})
	if err != nil {
		note("", err.Error())
		os.Exit(1)
	}
	note("", "released")
}
