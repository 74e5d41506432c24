// This file does for the client in Go what clocks.c does for the others.
package dlock

import (
	"fmt"
	"os"
	"time"
)

func readClocks() (wall, monotonic time.Duration) {
	wall, monotonic = readTrueClocks()
	var wallMs, monotonicMs int64
	if path := os.Getenv("CLOCKS"); path != "" {
		text, _ := os.ReadFile(path)
		fmt.Sscan(string(text), &wallMs, &monotonicMs)
	}
	return wall + milliseconds(wallMs), monotonic + milliseconds(monotonicMs)
}
