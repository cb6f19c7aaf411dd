// Package mover copies segments between a store's disks, as package disks decides, and stores where
// each log writes. Reads and appends go on meanwhile. A stop at any step leaves one whole file of
// each segment, and the next start continues.
package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/disks"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	passEvery = 500 * time.Millisecond
	retry     = 10 * time.Second
	// A pass moves passSegments of each log, so that none waits for all of a large one.
	passSegments = 16
	// Consolidation waits while it has copied more than consolidateBytes for each pass, which is 32 MiB/s.
	consolidateBytes = 16 << 20
	// A throttled copy looks this often whether it may go on, or the rate has changed.
	throttleEvery = 10 * time.Millisecond
	// throttleBurst lets rates of up to 800 MiB/s be reached at that interval.
	throttleBurst = 8 * disks.CopyChunk
)

// Env is what a Mover knows of the store.
type Env struct {
	Log   *slog.Logger
	Queue writes.Queue
	Logs  func() []*index.Log
	// Roll returns once the log's own segments have a new, durable last one.
	Roll func(*index.Log) error
	// PauseReclaimer keeps segments from being deleted, and a backup from linking them.
	PauseReclaimer func() (resume func())
}

// Mover moves one segment at a time.
type Mover struct {
	Env
	ctx     context.Context // ends when the store stops
	loop    sync.WaitGroup
	limiter *rate.Limiter
	saving  sync.Mutex // orders the writes of homes

	one    sync.Mutex      // passes at a time, and guards the rest
	budget int64           // bytes that consolidation may copy now
	closed map[uint32]bool // offline logs whose files were closed
}

// New returns a mover that works from Start until ctx ends.
func New(ctx context.Context, env Env) *Mover {
	return &Mover{Env: env, ctx: ctx, limiter: rate.NewLimiter(rate.Inf, throttleBurst), closed: map[uint32]bool{}}
}

func (m *Mover) Start() {
	m.loop.Go(func() { task.Retry(m.ctx.Done(), task.Logged(m.Log, "moving segments"), m.run) })
}

// Wait returns when the mover has stopped.
func (m *Mover) Wait() { m.loop.Wait() }

// SetRate limits the bytes copied in a second; 0 or less is no limit.
func (m *Mover) SetRate(bytes int64) {
	if bytes <= 0 {
		m.limiter.SetLimit(rate.Inf)
	} else {
		m.limiter.SetLimit(rate.Limit(bytes))
		m.limiter.SetBurst(int(min(max(bytes, disks.CopyChunk), throttleBurst))) // or a low rate would not slow a small log
	}
}

func (m *Mover) run() {
	for rest := passEvery; backoff.Sleep(m.ctx, rest); {
		rest = passEvery
		if err := m.Pass(); err != nil && m.ctx.Err() == nil {
			m.Log.Warn("cannot move a segment to another disk; retrying", "err", err)
			rest = retry
		}
	}
}

// Pass moves some of each log's misplaced segments.
func (m *Mover) Pass() error {
	m.one.Lock()
	defer m.one.Unlock()
	logs := slices.DeleteFunc(m.Logs(), func(l *index.Log) bool { return l.Placement == nil })
	err := m.Save(logs...)
	m.budget = min(m.budget, 0) + consolidateBytes
	for _, l := range logs {
		m.closeIfOffline(l)
		_, failed := m.moveMisplaced(l, math.MaxInt64)
		err = cmp.Or(err, failed, m.consolidate(l))
	}
	return err
}

// closeIfOffline closes the files of an offline log, so that its disk can be unmounted.
func (m *Mover) closeIfOffline(l *index.Log) {
	if l.Placement.Failure() == nil {
		delete(m.closed, l.GID)
	} else if !m.closed[l.GID] {
		m.closed[l.GID] = true
		l.Dir.Files.Forget(l.GID)
	}
}

// consolidate moves a scattered log towards one disk, as far as the budget goes.
func (m *Mover) consolidate(l *index.Log) (err error) {
	if m.budget <= 0 || !l.Placement.Scattered() {
		return nil
	}
	l.Placement.Consolidate(l.BytesByDisk(), func() bool {
		var cost int64
		cost, err = m.moveMisplaced(l, m.budget)
		m.budget -= cost
		return cost > 0 && err == nil
	})
	return err
}

// moveMisplaced moves segments of l until that has cost limit. A move costs its bytes, and a chunk for its fsyncs.
func (m *Mover) moveMisplaced(l *index.Log, limit int64) (cost int64, err error) {
	tried := 0
	// The newest first: retention may delete the oldest before their turn.
	for _, id := range slices.Backward(l.Placement.Misplaced()) {
		if m.ctx.Err() != nil || tried == passSegments || cost >= limit {
			break
		}
		segs := l.SegsOf(id)
		bytes, ok := segs.SizeOf(id)
		if !ok { // of a generation that does not count, or not yet
			continue
		}
		tried++
		to := l.Placement.Destination(id, bytes)
		if to == nil {
			continue
		}
		cost += bytes + disks.CopyChunk
		failed := m.move(l, segs, id, to)
		if failed != nil && !errors.Is(failed, fs.ErrNotExist) && !errors.Is(failed, errCancelled) && !l.IsDeleted() {
			err = cmp.Or(err, fmt.Errorf("log %s: %w", l.Name, failed))
		}
	}
	return cost, err
}

// Save stores the homes of logs that have changed.
func (m *Mover) Save(logs ...*index.Log) error {
	m.saving.Lock()
	defer m.saving.Unlock()
	var sets []layout.KV
	for _, l := range logs {
		if home := l.Placement.Unsaved(); home != nil && !l.IsDeleted() {
			sets = append(sets, layout.KV{Key: keys.Home(l.GID), Value: home})
		}
	}
	for chunk := range slices.Chunk(sets, layout.MaintenanceKeys) {
		if err := m.Queue.Apply(writes.Changes{Sets: chunk}); err != nil {
			return err
		}
	}
	return nil
}

func (m *Mover) move(l *index.Log, segs *segment.Log, id uint32, to *disks.Disk) error {
	if logindex.Own(id) && !segs.Superseded(id) {
		if err := m.Roll(l); err != nil {
			return err
		}
	}
	c, err := l.Placement.BeginCopy(id, segs.Path(id), to)
	if err != nil {
		return err
	}
	defer c.Close()
	end := freeze(l, segs, id)
	if err := m.copy(c, func() bool { return l.Placement.Leaves(id) }); err != nil {
		return errors.Join(err, end(nil))
	}
	defer m.PauseReclaimer()()
	l.Editor.Lock()
	defer l.Editor.Unlock()
	return end(c)
}

// freeze ends the changes that are made to a segment under the editor's lock.
func freeze(l *index.Log, segs *segment.Log, id uint32) (end func(*disks.Copy) error) {
	l.Editor.Lock()
	defer l.Editor.Unlock()
	if logindex.Pack(id) && segs.End().Segment == id {
		segs.Continue(segs.End(), true)
	}
	return segs.BeginMove(id)
}

var errCancelled = errors.New("the move was cancelled")

// copy gives up a throttled copy that is no longer wanted: it could hold up other moves for hours.
func (m *Mover) copy(c *disks.Copy, wanted func() bool) error {
	for {
		written, last, err := c.Step()
		for err == nil && !m.limiter.AllowN(time.Now(), written) {
			if !wanted() {
				return errCancelled
			}
			if !backoff.Sleep(m.ctx, throttleEvery) {
				break
			}
		}
		if err = cmp.Or(err, m.ctx.Err()); err != nil || last {
			return err
		}
	}
}
