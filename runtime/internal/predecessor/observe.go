package predecessor

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/runtime/admin"
)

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
