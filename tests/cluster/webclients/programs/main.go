// The program for Go that ../languages.py describes.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"dlock"
)

var settings = map[string]string{}

func number(name string) int {
	value, _ := strconv.Atoi(settings[name])
	return value
}

func duration(name string) time.Duration {
	if settings[name] == "forever" {
		return dlock.Forever
	}
	return time.Duration(number(name)) * time.Millisecond
}

func kindOf(err error) string {
	kinds := []string{}
	for name, kind := range map[string]error{
		"held": dlock.ErrHeld, "lost": dlock.ErrLost, "no-answer": dlock.ErrNoAnswer, "refused": dlock.ErrRefused,
	} {
		if errors.Is(err, kind) {
			kinds = append(kinds, name)
		}
	}
	switch {
	case err == nil:
		return "ok"
	case len(kinds) > 0:
		return strings.Join(kinds, "+")
	case errors.Is(err, context.Canceled):
		return "cancelled"
	}
	return "failed"
}

func hold(client *dlock.Client, options dlock.Options) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	finish := make(chan struct{})
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan() && lines.Text() == "cancel"; {
			cancel()
		}
		close(finish)
	}()
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("%v", failure)
		}
	}()

	return client.Do(ctx, settings["lock"], options, func(ctx context.Context, token uint64) error {
		fmt.Println("working", token)
		switch settings["work"] {
		case "none":
			return nil
		case "fail":
			panic("a bug")
		case "deaf":
			<-finish
			fmt.Println("held", !errors.Is(ctx.Err(), dlock.ErrLost))
			return nil
		}
		// Libraries derive their own contexts, which must have the cause too.
		derived, cancel := context.WithTimeout(ctx, time.Hour)
		defer cancel()
		select {
		case <-finish:
			return nil
		case <-derived.Done():
			fmt.Println("stopped", time.Now().UnixMilli(), kindOf(derived.Err()))
			<-finish
			return derived.Err()
		}
	})
}

func increment(_ context.Context, token uint64) error {
	var count, last uint64
	text, _ := os.ReadFile(settings["file"])
	if _, err := fmt.Sscan(string(text), &count, &last); err != nil || token <= last {
		return fmt.Errorf("token %d after %q", token, text)
	}
	time.Sleep(time.Millisecond)
	return os.WriteFile(settings["file"], []byte(fmt.Sprint(count+1, token)), 0o644)
}

func count(client *dlock.Client, options dlock.Options) error {
	var workers sync.WaitGroup
	failures := make(chan error, number("workers")+1)
	for i := 0; i < number("workers"); i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for round := 0; round < number("rounds"); round++ {
				if err := client.Do(context.Background(), settings["lock"], options, increment); err != nil {
					failures <- err
					return
				}
			}
		}()
	}
	workers.Wait()
	failures <- nil
	return <-failures
}

func main() {
	for _, word := range os.Args[1:] {
		name, value, _ := strings.Cut(word, "=")
		settings[name] = value
	}
	options := dlock.Options{Wait: duration("wait"), TTL: duration("ttl"), LockDelay: duration("delay"),
		Slots: number("slots"), Shared: settings["slots"] == "shared", Note: settings["note"]}
	run := hold
	if settings["work"] == "count" {
		run = count
	}
	err := run(dlock.New(settings["server"]), options)
	fmt.Println("done", kindOf(err), err)
}
