package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// LeaseSoftLimit is how long after its last renewal another client may take a lease.
	LeaseSoftLimit = time.Minute
	renewEvery     = LeaseSoftLimit / 3
	// recoveryWait is a little more than the DataNodes' default heartbeat interval.
	recoveryWait = 4 * time.Second
)

// lease renews the client's lease while it has open files. One renewal covers them all.
type lease struct {
	renew func()

	mu    sync.Mutex
	open  map[*Writer]bool
	timer *time.Timer // nil while no file is open
}

func (l *lease) add(w *Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer == nil {
		l.open, l.timer = map[*Writer]bool{}, time.AfterFunc(renewEvery, task.Guard(task.Logged(w.client.cfg.Log, "HDFS lease renewal"), l.tick))
	}
	l.open[w] = true
}

func (l *lease) remove(w *Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if delete(l.open, w); len(l.open) == 0 && l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
}

func (l *lease) tick() {
	l.mu.Lock()
	if l.timer != nil {
		l.timer.Reset(renewEvery)
	}
	l.mu.Unlock()
	l.renew()
}

func (l *lease) writers() []*Writer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.open))
}

func (c *Client) renewLease() {
	ctx, cancel := context.WithTimeout(c.alive, renewEvery)
	defer cancel()
	if _, err := c.namenodes.call(ctx, "renewLease", pb.Builder{}.String(1, c.name)); err != nil && c.alive.Err() == nil {
		c.cfg.Log.Warn("cannot renew the HDFS lease; will retry", "err", err)
	}
}

// RecoverLease takes a file from its writer, dead or alive, and waits until it is closed.
// The file keeps at least what was flushed. DataNodes get the order with their next
// heartbeat, so this takes seconds: recover many files concurrently.
func (c *Client) RecoverLease(ctx context.Context, name string) error {
	deadline := time.Now().Add(c.cfg.Timeout)
	// The DataNode that leads the recovery may be dead, and asking again picks another.
	// Asking too often would, before Hadoop 3, cancel a slow recovery.
	for wait := recoveryWait; ; wait *= 2 {
		reply, err := c.callOn(ctx, "recoverLease", name, pb.Builder{}.String(2, c.name))
		if err != nil || reply.Bool(1) {
			return err
		}
		err = c.awaitClosed(ctx, name, min(wait, time.Until(deadline)))
		if !errors.Is(err, errStillOpen) || time.Now().After(deadline) {
			return err
		}
	}
}

// Truncate shortens a closed file, and waits until the DataNodes have done so. Before
// Hadoop 2.7 the file gets a new ID, or is removed if size is 0.
func (c *Client) Truncate(ctx context.Context, name string, size int64) error {
	reply, err := c.truncate(ctx, name, size)
	if noSuchMethod(err) {
		return c.truncateByCopy(ctx, name, size)
	}
	if err != nil || reply.Bool(1) {
		return err
	}
	// If the DataNode that got the order is dead, a lease recovery passes it to another.
	if err := c.awaitClosed(ctx, name, 2*recoveryWait); !errors.Is(err, errStillOpen) {
		return err
	}
	return c.RecoverLease(ctx, name)
}

func (c *Client) truncate(ctx context.Context, name string, size int64) (pb.Message, error) {
	return c.callOn(ctx, "truncate", name, pb.Builder{}.Int(2, size).String(3, c.name))
}

var (
	errStillOpen = errors.New("the DataNodes have not recovered its last block yet")
	closedPoll   = backoff.Policy{Min: 100 * time.Millisecond, Max: time.Second}
)

func (c *Client) awaitClosed(ctx context.Context, name string, limit time.Duration) error {
	for try, start := 0, time.Now(); time.Since(start) < limit; try++ {
		if err := closedPoll.Wait(ctx, try); err != nil {
			return err
		}
		if closed, err := c.IsClosed(ctx, name); closed || err != nil {
			return err
		}
	}
	return pathError("recover", name, errStillOpen)
}

// IsClosed reports whether a file is complete: nobody has it open for writing.
func (c *Client) IsClosed(ctx context.Context, name string) (bool, error) {
	reply, err := c.callOn(ctx, "isFileClosed", name, nil)
	return reply.Bool(1), err
}

// Holder is who has a file open for writing.
type Holder int

// The results of [Client.HolderOf].
const (
	Nobody      Holder = iota // the file is closed, or its lease had expired and is being recovered
	ThisClient                // including a file that it has aborted
	OtherSluice               // another Client, in this process or any other
	OtherProgram
)

// HolderOf says who has renewed the lease on a file within LeaseSoftLimit.
//
// Only a superuser can list leases. But truncate checks the lease before the length, so
// asking for an impossible length reveals the holder and cannot change the data.
func (c *Client) HolderOf(ctx context.Context, name string) (Holder, error) {
	_, err := c.truncate(ctx, name, math.MaxInt64)
	if noSuchMethod(err) {
		return c.holderByCreate(ctx, name)
	}
	return holderIn(err)
}

// holderIn reads the refusal of a call that needs the lease.
func holderIn(err error) (Holder, error) {
	switch remote := thrown(err); {
	case remote.Class == "HadoopIllegalArgumentException", remote.Class == "FileAlreadyExistsException", remote.Class == "RecoveryInProgressException":
		return Nobody, nil
	case remote.Class != "AlreadyBeingCreatedException":
		return OtherProgram, fmt.Errorf("find the lease holder: %w", err)
	case strings.Contains(remote.Message, "already the current lease holder"), strings.Contains(remote.Message, "trying to recreate file"):
		return ThisClient, nil
	case strings.Contains(remote.Message, "owned by "+holderPrefix), strings.Contains(remote.Message, "being created by ["+holderPrefix):
		return OtherSluice, nil
	}
	return OtherProgram, nil
}

// Hadoop before 2.7 has no truncate. This file does without it.

func noSuchMethod(err error) bool { return thrown(err).Class == "RpcNoSuchMethodException" }

// truncateByCopy replaces a closed file with a copy of its first bytes, by one rename. After a
// crash the next attempt removes the partial copy. A file of which nothing stays is removed.
func (c *Client) truncateByCopy(ctx context.Context, name string, size int64) error {
	if size == 0 {
		return c.Remove(ctx, name)
	}
	original, err := c.Stat(ctx, name)
	if err != nil {
		return err
	}
	scratch := path.Join(path.Dir(name), fmt.Sprintf(".sluice-truncate-%d", original.ID))
	if err := c.Remove(ctx, scratch); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	w, err := c.Create(ctx, scratch)
	if err != nil {
		return err
	}
	if err := errors.Join(c.copyTo(ctx, w, name, size), w.Close(ctx)); err != nil {
		return err
	}
	// A node that was replaced may be at the same file.
	for name, id := range map[string]uint64{name: original.ID, scratch: w.ID()} {
		if info, err := c.Stat(ctx, name); err != nil || info.ID != id {
			return errors.Join(pathError("truncate", name, errors.New("it was replaced or removed meanwhile")), err)
		}
	}
	return c.RenameOver(ctx, scratch, name)
}

// copyTo makes the first size bytes of a file durable in w.
func (c *Client) copyTo(ctx context.Context, w *Writer, name string, size int64) error {
	r, err := c.Open(ctx, name, 0)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	buf := make([]byte, packetSize)
	for left := size; left > 0; left -= int64(len(buf)) {
		buf = buf[:min(left, int64(len(buf)))]
		if _, err := io.ReadFull(r, buf); err != nil {
			return err
		}
		if err := w.Write(ctx, buf); err != nil {
			return err
		}
	}
	return w.Sync(ctx, size)
}

// holderByCreate is HolderOf. A create checks the lease on an open file before it refuses the name.
func (c *Client) holderByCreate(ctx context.Context, name string) (Holder, error) {
	if closed, err := c.IsClosed(ctx, name); closed || err != nil {
		return Nobody, err
	}
	w, err := c.Create(ctx, name)
	if err == nil { // it has just been renamed or removed
		return Nobody, errors.Join(w.Close(ctx), c.Remove(ctx, name), fs.ErrNotExist)
	}
	return holderIn(err)
}
