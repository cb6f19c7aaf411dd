package disks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
)

// A call on a hung disk may never return, so each one on a data disk has a goroutine of its own.
// An abandoned call still counts as running, and if it writes, its error still counts against the disk.

// Do runs op, but stops waiting for it when d goes offline. So op must write to no memory that its caller reuses.
func (d *Disk) Do(op func() error) error {
	if d.Main() {
		return op()
	}
	d.running.Add(1) // first, or the disk could go and return between the two
	defer d.running.Add(-1)
	online := d.period.Load()
	if online.Err() != nil {
		return context.Cause(online)
	}
	return d.call(online, op)
}

func (d *Disk) call(ctx context.Context, op func() error) error {
	done := make(chan error, 1)
	d.running.Add(1)
	task.Go(health.StopNode, func() {
		defer d.running.Add(-1)
		done <- op()
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// try runs op for at most hungAfter, whether or not d is online.
func (d *Disk) try(ctx context.Context, op func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, hungAfter, errHung)
	defer cancel()
	return d.call(ctx, op)
}

// Read is Do for a short read. If that hangs, the disk goes offline although its probes may pass.
func (d *Disk) Read(op func() error) error {
	ticks := new(int)
	d.set.mu.Lock()
	d.reads[ticks] = struct{}{}
	d.set.mu.Unlock()
	defer func() {
		d.set.mu.Lock()
		defer d.set.mu.Unlock()
		delete(d.reads, ticks)
	}()
	return d.Do(op)
}

// Write is Do for a write to a segment. On a data disk its error is ErrFull, or takes the disk offline.
// A read-only disk counts as full.
func (d *Disk) Write(op func() error) error {
	if d.ReadOnly() {
		return fmt.Errorf("%w: %w", ErrFull, syscall.EROFS)
	}
	return d.change(func() error {
		if err := d.stamp(); err != nil {
			return err
		}
		return op()
	})
}

// change is Write for what leaves a copy of the disk as good as before.
func (d *Disk) change(op func() error) error {
	return d.Do(func() error {
		err := op()
		if d.Main() || !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
			return d.failOn(err)
		}
		d.set.mu.Lock()
		defer d.set.mu.Unlock()
		d.refused()
		return fmt.Errorf("%w: %w", ErrFull, err)
	})
}

// Sync is Write for an fsync, of which every error is final. A read-only disk has nothing to sync.
func (d *Disk) Sync(op func() error) error {
	if d.ReadOnly() {
		return nil
	}
	return d.Do(func() error {
		err := op()
		if errors.Is(err, os.ErrPermission) { // NFS says so of pages that it has dropped
			d.Fail(err)
		}
		return d.failOn(err)
	})
}

// failOn takes a data disk offline for err, unless that says nothing about the disk. A file may have
// gone with its log.
func (d *Disk) failOn(err error) error {
	switch {
	case err == nil, d.Main(), errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, ErrOffline):
		return err
	case errors.Is(err, os.ErrNotExist) && d.inPlace() == nil:
		return err
	case errors.Is(err, os.ErrNotExist), errors.Is(err, errUnmounted), errors.Is(err, os.ErrPermission), errors.Is(err, errLocked):
		d.suspend(err)
	default:
		d.Fail(err)
	}
	return d.Failure()
}

// atStart is change for the time before the monitor runs. It reports success.
func (d *Disk) atStart(op func() error) bool {
	defer time.AfterFunc(hungAfter, task.Guard(health.StopNode, func() { d.suspend(errHung) })).Stop()
	err := d.change(op)
	if err != nil && d.Failure() == nil && (!errors.Is(err, ErrFull) || !d.registered) {
		d.suspend(err)
	}
	return err == nil
}
