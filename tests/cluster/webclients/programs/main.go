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
	"sync/atomic"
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
		"skipped": dlock.ErrSkipped, "cancelled": context.Canceled,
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
	}
	return "failed"
}

// kindOfStop is for the error of a context, which must match context.Canceled in any case.
func kindOfStop(err error) string {
	var loss *dlock.Error
	if errors.As(err, &loss) && errors.Is(err, dlock.ErrLost) && errors.Is(err, context.Canceled) {
		return kindOf(loss)
	}
	return strings.ReplaceAll(kindOf(err), "lost", "lost-but-not-cancelled")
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
			fmt.Println("stopped", time.Now().UnixMilli(), kindOfStop(derived.Err()))
			<-finish
			return fmt.Errorf("the work: %w", derived.Err())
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

// startAll returns a function that waits for all workers, and returns the first error.
func startAll(count int, work func(worker int) error) func() error {
	results := make(chan error, count)
	for worker := 0; worker < count; worker++ {
		go func(worker int) { results <- work(worker) }(worker)
	}
	return func() (first error) {
		for i := 0; i < count; i++ {
			if err := <-results; first == nil {
				first = err
			}
		}
		return first
	}
}

func count(client *dlock.Client, options dlock.Options) error {
	return startAll(number("workers"), func(int) (err error) {
		for round := 0; round < number("rounds") && err == nil; round++ {
			err = client.Do(context.Background(), settings["lock"], options, increment)
		}
		return err
	})()
}

func sayHolder(holder dlock.Holder, err error) {
	if err != nil {
		fmt.Println("unknown")
	} else if holder == (dlock.Holder{}) {
		fmt.Println("nobody")
	} else {
		fmt.Println("leader", holder.Token, holder.Host, holder.Note)
	}
}

func holder(client *dlock.Client, _ dlock.Options) error {
	holder, err := client.Holder(context.Background(), settings["lock"])
	if err == nil {
		sayHolder(holder, nil)
	}
	return err
}

func follow(client *dlock.Client, _ dlock.Options) error {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		bufio.NewScanner(os.Stdin).Scan()
		cancel()
	}()
	client.Follow(ctx, settings["lock"], sayHolder)
	return nil
}

func nothing(context.Context, uint64) error { return nil }

func takeTurns(client *dlock.Client, options dlock.Options, lock string, workers int) error {
	var turns atomic.Int64
	end := time.Now().Add(2 * time.Second)
	err := startAll(workers, func(int) (err error) {
		for ; err == nil && time.Now().Before(end); turns.Add(1) {
			err = client.Do(context.Background(), lock, options, nothing)
		}
		return err
	})()
	fmt.Println("turns", turns.Load())
	return err
}

func crowd(client *dlock.Client, options dlock.Options) error {
	var holding sync.WaitGroup
	over, waitForAll := make(chan struct{}), func() error { return nil }
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if lock, workers, isTurns := strings.Cut(lines.Text(), " "); isTurns {
			count, _ := strconv.Atoi(workers)
			if err := takeTurns(client, options, lock, count); err != nil {
				return err
			}
			continue
		}
		holding.Add(number("workers"))
		waitForAll = startAll(number("workers"), func(worker int) error {
			return client.Do(context.Background(), fmt.Sprint(settings["lock"], "-", worker%number("locks")), options, func(context.Context, uint64) error {
				holding.Done()
				<-over
				return nil
			})
		})
		if settings["hold"] != "" {
			holding.Wait()
		}
		fmt.Println("gathered")
	}
	close(over)
	return waitForAll()
}

func main() {
	for _, word := range os.Args[1:] {
		name, value, _ := strings.Cut(word, "=")
		settings[name] = value
	}
	options := dlock.Options{Wait: duration("wait"), TTL: duration("ttl"), LockDelay: duration("delay"), Every: duration("every"),
		Slots: number("slots"), Shared: settings["slots"] == "shared", Note: settings["note"]}
	client := dlock.New(settings["server"])
	err := startAll(number("warm"), func(worker int) error {
		return client.Do(context.Background(), fmt.Sprint(settings["lock"], "-warm-", worker), dlock.Options{}, nothing)
	})()

	runs := map[string]func(*dlock.Client, dlock.Options) error{"count": count, "holder": holder, "follow": follow, "crowd": crowd}
	if run := runs[settings["work"]]; err == nil && run != nil {
		err = run(client, options)
	} else if err == nil {
		err = hold(client, options)
	}
	var failure *dlock.Error
	if errors.As(err, &failure) {
		fmt.Println("done", kindOf(err), failure.Cause, map[bool]string{true: "temporary", false: "lasting"}[failure.Temporary], err)
	} else {
		fmt.Println("done", kindOf(err), err)
	}
}
