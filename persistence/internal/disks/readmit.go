package disks

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const readmitEvery = time.Second

// Readmit takes back the disks that have only hung or were missing, until ctx ends. They pass the checks of a start.
// Their logs stay offline until Placement.Resume.
func (s *Set) Readmit(ctx context.Context, index Index) {
	for range task.Ticks(ctx.Done(), readmitEvery) {
		for _, d := range s.all[1:] {
			if !d.mayReturn() {
				continue
			}
			if err := d.readmit(ctx, index); err != nil && ctx.Err() == nil && !errors.Is(err, ErrOffline) {
				d.suspend(err)
			}
		}
	}
}

// mayReturn is false while a call runs: it could still write, or fail.
func (d *Disk) mayReturn() bool {
	idle := d.running.Load() == 0
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	return idle && d.Failure() != nil && !d.final && d.listed
}

func (d *Disk) readmit(ctx context.Context, index Index) error {
	s := d.set
	var found finding
	if err := d.try(ctx, func() error { d.unlock(); found = readFinding(d.Path); return nil }); err != nil {
		return err
	}
	e := evidence{registry: s.current(), sequence: s.sequence.Load(), found: []finding{found}}
	verdict := decide(e)
	if err := d.recognize(verdict); err != nil {
		return err
	}
	if !verdict.listed[0].known {
		return d.admitNew(ctx)
	}
	var files sizes
	if err := d.try(ctx, func() (err error) { files, err = d.listFiles(); return err }); err != nil {
		return err
	}
	contents, err := s.readContents(index, map[uint32]sizes{d.Number: files}, d.hasLog)
	if err != nil {
		return err
	}
	e.contents = contents
	verdict = decide(e)
	if err := d.recognize(verdict); err != nil {
		return err
	}
	return d.takeBack(ctx, verdict, index)
}

// recognize returns why the directory of d is not that disk, with all it should have.
func (d *Disk) recognize(verdict decision) error {
	m, why := verdict.listed[0], verdict.incomplete[d.Number]
	if len(verdict.refusal) > 0 {
		why = errors.New(verdict.refusal[0].What)
	}
	switch {
	case why != nil: // a copy may still be running, so only an operator knows when it is done
		d.Fail(why)
		return why
	case m.err != nil:
		return m.err
	case m.known && m.Number != d.Number:
		return errors.New("another of the node's disks is mounted here; mount each at the path of its last run, or restart the node")
	case !m.known && d.isRegistered():
		return errReplaced
	}
	return nil
}

// hasLog reports whether a log has a segment on d. While d is offline, such a log does not change.
func (d *Disk) hasLog(gid uint32) bool {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	p := d.set.placements[gid]
	return p != nil && p.count[d.Index] > 0
}

func (d *Disk) isRegistered() bool {
	d.set.mu.Lock()
	defer d.set.mu.Unlock()
	return d.registered
}

// current returns the list as the next save would write it.
func (s *Set) current() registry {
	s.saving.Lock()
	defer s.saving.Unlock()
	r := s.registry
	r.Disks = s.entries()
	return r
}

func (d *Disk) admitNew(ctx context.Context) error {
	if err := d.try(ctx, d.prepare); err != nil {
		return err
	}
	if err := d.register(); err != nil {
		return err
	}
	d.revive()
	return nil
}

func (d *Disk) takeBack(ctx context.Context, verdict decision, index Index) error {
	s := d.set
	if err := d.try(ctx, d.attach); err != nil {
		return err
	}
	if err := errors.Join(dropLinks(verdict, index), d.sweep(ctx, verdict)); err != nil {
		return err
	}
	s.mu.Lock()
	d.replaced, d.stamps = false, slices.Clone(verdict.listed[0].Stamps)
	if !d.ReadOnly() {
		d.absentSince = 0
	}
	s.mu.Unlock()
	if err := errors.Join(s.save(), d.point(true)); err != nil { // before a probe records a later sequence
		return err
	}
	err := d.try(ctx, func() error {
		err := d.firstProbe()
		if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
			return nil
		}
		return d.failOn(err)
	})
	if err != nil {
		return err
	}
	d.nextStamp = rand.Text()
	d.stamped.Store(false)
	if d.revive() {
		s.Log.Info("a data disk is back", "dir", d.Path, "read_only", d.ReadOnly())
	}
	return nil
}
