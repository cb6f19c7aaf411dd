package agentlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog/log4j"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/text/plural"
)

const (
	// lockWait is how long a process waits for another that rotates a log in the same directory.
	lockWait = time.Second
	// rotateRetry is the pause after a rotation has failed.
	rotateRetry = time.Minute
	// maxDays keeps an age within a time.Duration.
	maxDays = 36500
)

// file appends to a log that other agents and logrotate may write, rename or truncate too.
//
// Each write goes to the file that has the path at that moment, whose own size and time decide
// on a rotation. Lumberjack assumes that it is the only writer, so it only rotates. It deletes
// nothing but files with its own timestamp in their names. The log is created and rotated only
// under a lock on its directory, since a rotation truncates the new file.
type file struct {
	log4j.File
	warnings io.Writer
	// opened is called with each new descriptor.
	opened func(*os.File)

	mu                 sync.Mutex
	out                *os.File    // nil if it is not open
	identity           os.FileInfo // of out
	rotator            *lumberjack.Logger
	lastWrite, retryAt time.Time
	missed             int // lines since the last one that was written
}

// Write never fails: a log must not stop the agent.
func (f *file) Write(line []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.write(line, time.Now())
	if err == nil {
		return len(line), nil
	}
	if f.missed == 0 {
		cli.SayRedacted(f.warnings, "warning: cannot write the log %s: %v; the agent goes on, and tries again with each line", f.Path, err)
	}
	f.missed++
	return len(line), nil
}

func (f *file) write(line []byte, now time.Time) error {
	info, err := os.Stat(f.Path)
	if err != nil || f.out == nil || !os.SameFile(info, f.identity) || f.due(info, len(line), now) {
		if err := f.reopen(len(line), now); err != nil {
			return err
		}
	}
	f.lastWrite = now
	if f.missed > 0 { // the last of them may be there in part
		line = fmt.Appendf(nil, "\nwarning: %s could not be written to this log\n%s", plural.Count(f.missed, "line"), line)
	}
	if _, err := f.out.Write(line); err != nil {
		return err
	}
	f.missed = 0
	return nil
}

// due reports whether the log is to be rotated before it gets so many more bytes.
func (f *file) due(info os.FileInfo, bytes int, now time.Time) bool {
	if info.Size() == 0 || now.Before(f.retryAt) {
		return false
	}
	if f.MaxBytes > 0 && info.Size()+int64(bytes) > f.MaxBytes {
		return true
	}
	earlier := func(t time.Time) bool { return t.Format(string(f.Period)) < now.Format(string(f.Period)) }
	return earlier(info.ModTime()) && earlier(f.lastWrite) // the file system's clock may lag
}

func (f *file) reopen(bytes int, now time.Time) error {
	dir := filepath.Dir(f.Path)
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	unlock, _ := durable.AwaitLock(context.Background(), dir, lockWait) // logging goes on without it
	defer unlock()
	switch info, err := os.Stat(f.Path); {
	case err != nil: // it is created below
	case !info.Mode().IsRegular():
		return errors.New("it is not a regular file")
	case f.due(info, bytes, now):
		if err := f.rotate(); err != nil {
			f.retryAt = now.Add(rotateRetry)
			cli.SayRedacted(f.warnings, "warning: cannot rotate the log %s: %v; check the permissions of its directory", f.Path, err)
		}
	}
	out, err := os.OpenFile(f.Path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	_ = f.out.Close() // may be nil
	f.out = out
	f.opened(out)
	f.identity, err = out.Stat()
	return err
}

func (f *file) rotate() error {
	if f.rotator == nil {
		target, err := filepath.EvalSymlinks(f.Path) // a link stays a link
		if err != nil {
			return err
		}
		f.rotator = &lumberjack.Logger{Filename: target, MaxBackups: f.MaxFiles, MaxAge: min(f.MaxDays, maxDays), Compress: f.Compress}
	}
	time.Sleep(time.Millisecond) // two rotations in one millisecond would get the same name
	return errors.Join(f.rotator.Rotate(), f.rotator.Close())
}
