// Package predecessor lets a start wait for the process that is stopping and has its data directory or a port.
//
// It only decides how long to wait. The store's own lock keeps a second process out, so of
// two starts that wait, one runs and the other fails.
package predecessor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	pollEvery   = 100 * time.Millisecond
	reportEvery = 5 * time.Second
	// signalTime is how long a running process gets to act on a signal sent just before the start.
	signalTime = time.Second
	// silenceTime is the same for one that does not answer, such as a killed one in an fsync.
	silenceTime = 3 * time.Second
	// portsTime is how long a process without a Notice may keep its ports after its store.
	portsTime = time.Second
	// overtime is how long a stop may outlast its deadline.
	overtime = 30 * time.Second
)

// Await returns nil when dir is free, or belongs to a process that is not stopping. drain is
// assumed for a stop whose deadline is unknown. report is called at intervals during the wait.
func Await(ctx context.Context, dir string, drain time.Duration, report func(pid int, left time.Duration)) error {
	client, err := admin.NewClient("unix:" + dir)
	if err != nil {
		return err
	}
	w := waiter{drain: drain, began: time.Now()}
	for {
		switch w.step(observe(ctx, dir, client), time.Now()) {
		case proceed:
			return nil
		case giveUp:
			return fmt.Errorf("%w: pid %d is still stopping after %s; end it with kill -9, which loses what its memory channels hold, and start again",
				persistence.ErrInUse, w.pid, time.Since(w.began).Round(time.Second))
		case waitAndReport:
			report(w.pid, time.Until(w.limit).Round(time.Second))
		}
		if !backoff.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

type action int

const (
	proceed action = iota
	wait
	waitAndReport
	giveUp
)

// waiter decides from successive observations. Its limit never moves while the same process stops.
type waiter struct {
	drain time.Duration
	began time.Time

	// These are zero until a process is seen stopping.
	pid                       int
	limit, lastSeen, reported time.Time
}

func (w *waiter) step(o observation, now time.Time) action {
	known := !w.limit.IsZero() && o.pid == w.pid
	switch {
	case o.state == absent:
		return proceed
	case o.state == closed:
		return waitUntil(w.lastSeen.Add(portsTime), now)
	case o.state == running:
		return waitUntil(w.began.Add(signalTime), now)
	case o.state == silent && !known:
		return waitUntil(w.began.Add(silenceTime), now)
	}
	if !known {
		w.pid = o.pid
		w.limit = now.Add(max(w.drain, o.deadline.Sub(now)) + overtime)
	}
	w.lastSeen = now
	if !now.Before(w.limit) {
		return giveUp
	}
	if now.Sub(w.reported) < reportEvery {
		return wait
	}
	w.reported = now
	return waitAndReport
}

func waitUntil(end, now time.Time) action {
	if now.Before(end) {
		return wait
	}
	return proceed
}

const (
	answerTimeout = 2 * time.Second
	maxLineBytes  = 512
)

// state is what the process that has a data directory is doing.
type state int

const (
	absent   state = iota // there is none
	closed                // the store is free, but the admin socket is still there
	silent                // it has the store, and does not answer
	running               // it answers that it is not stopping
	stopping              // by its Notice, or by its answer
)

// observation is a data directory at one moment.
type observation struct {
	state    state
	pid      int       // of the last process that opened the store
	deadline time.Time // of its stop; zero if unknown
}

func observe(ctx context.Context, dir string, client *admin.Client) (o observation) {
	owner, storeOpen := readLock(filepath.Join(dir, "lock"))
	pid, _, _ := strings.Cut(owner, " ")
	o.pid, _ = strconv.Atoi(pid)
	deadline, posted := readLock(filepath.Join(dir, noticeFile))
	_, socketErr := os.Lstat(filepath.Join(dir, admin.SocketName))
	switch {
	case posted:
		o.state = stopping
		o.deadline, _ = time.Parse(time.RFC3339, deadline)
	case storeOpen:
		o.state = ask(ctx, client)
	case socketErr == nil:
		o.state = closed
	}
	return o
}

// ask is for a process without a Notice: it runs, or stops and could not post one.
func ask(ctx context.Context, client *admin.Client) state {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	status, err := client.Status(ctx)
	switch {
	case err != nil:
		return silent
	case status.Draining:
		return stopping
	}
	return running
}

// readLock returns the text of a lock file, and whether it is locked. It leaves errors to the
// opening of the store, which explains them.
func readLock(path string) (text string, locked bool) {
	locked = durable.Locked(path) // first, since a Notice has its text before its lock
	line, _ := bounded.ReadRegular(path, maxLineBytes)
	return strings.TrimSpace(string(line)), locked
}
