// Package recovery makes a replica whole again with the help of the others: it repairs damaged
// batches, and has a log replaced that is beyond repair or on a failed disk.
package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/partition/internal/members"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Env is the replica, as the parts of this package see it. They run beside its actor.
type Env struct {
	ID      view.ID
	Node    uint64
	Logger  *slog.Logger
	Ctx     context.Context // ends with the partition
	Replica interface {
		Size() int64
		LeaderEpoch() int32
		Status() members.Status
		Survey(done func(members.Status, error))
	}
	BootstrapVoters []uint64
	Assigned        func() []uint64       // see partition.Env; it may be nil
	Send            func(*raftpb.Message) // to another member; nil: the node is not in a cluster
	// WhileAlive starts a goroutine, and reports false instead once the partition stops.
	WhileAlive func(func()) bool
	Restart    func() // the actor
}

// A replica repairs a damaged batch with another replica's copy of the same Raft entry, and
// serves meanwhile. What that cannot repair, it discards and copies again from the leader, but
// only after the leader has verified its own log: see peers.go.
//
// The repair runs beside the actor and needs nothing of it, because damage may keep the actors
// of all replicas from starting.

const (
	// damagedMax bounds the ranges that wait. Others are found again by the next read.
	damagedMax = 1024
	// lookAheadBytes are verified behind a damaged batch: damage seldom comes alone, and a
	// replica that starts reads about this much.
	lookAheadBytes = 32 << 20
	// Small patches are stored in Badger. From patchedMany bytes on, the replica asks to be copied
	// again; at patchedMax it stops patching.
	patchedMany, patchedMax = 16 << 20, 512 << 20
)

// readChunk is how many bytes are verified at a time.
const readChunk = 1 << 20

var repairBackoff = backoff.Policy{Min: time.Second, Max: 10 * time.Second}

// errPartial is the only reason for a new copy that leaves every batch readable.
var errPartial = errors.New("a segment is beyond repair, and the replica has to be copied again")

// Repairer repairs the damage in a replica's log.
//
//   - At most one repair runs for a log, and it ends when the log is replaced or goes offline.
//   - It has a log discarded only with the consent of a leader.
type Repairer struct {
	*Env
	Peers *Peers
	// RestartFailed restarts the actor unless it is running.
	RestartFailed func()

	damage  atomic.Pointer[damage]          // of the current log
	discard atomic.Pointer[persistence.Log] // is replaced at the next start by a copy of the leader's
}

// damage is what is known to be wrong with one log of a replica.
type damage struct {
	log *persistence.Log

	mu      sync.Mutex
	ranges  []offsetRange
	recopy  error  // damage that no patch repairs
	problem string // why the last attempt failed
	running bool
	patched int // bytes; belongs to the running repair
}

type offsetRange struct{ first, next record.Offset }

// WatchLog begins to repair the damage that readers of log meet.
func (p *Repairer) WatchLog(log *persistence.Log) {
	d := p.damage.Load()
	if d == nil || d.log != log {
		d = &damage{log: log}
		p.damage.Store(d)
	}
	log.OnDamage(func(err *persistence.ErrDamaged) { p.noteDamage(d, err) })
}

// Abandon ends the repair of a log that has gone offline.
func (p *Repairer) Abandon(log *persistence.Log) { p.damage.Store(&damage{log: log}) }

// Discard has the next start replace log.
func (p *Repairer) Discard(log *persistence.Log) { p.discard.Store(log) }

// Discards reports whether log is to be replaced.
func (p *Repairer) Discards(log *persistence.Log) bool { return p.discard.Load() == log }

// Unreadable takes a failed read for damage, unless it has another explanation.
func (p *Repairer) Unreadable(err error) {
	transient := []error{persistence.ErrTruncated, persistence.ErrTrimmed, persistence.ErrClosed, persistence.ErrStopped, persistence.ErrNoSpace, persistence.ErrOffline}
	if d := p.damage.Load(); d != nil && !slices.ContainsFunc(transient, func(t error) bool { return errors.Is(err, t) }) {
		p.noteDamage(d, err)
	}
}

func (p *Repairer) noteDamage(d *damage, err error) {
	if d.log.Offline() == nil && p.startRepair(d, err) { // logged before the reader answers its client
		p.Logger.Error("partition damaged", "partition", p.ID.String(), "err", err)
	}
}

// startRepair adds err to the known damage, and reports whether a repair has begun for it.
func (p *Repairer) startRepair(d *damage, err error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	var at offsetRange
	if found, ok := errors.AsType[*persistence.ErrDamaged](err); ok && len(found.Doubts) > 0 {
		at = offsetRange{found.Doubts[0].First, found.Doubts[0].Next}
	}
	switch {
	case at.first >= at.next:
		d.recopy = err
	case len(d.ranges) < damagedMax && !slices.Contains(d.ranges, at):
		d.ranges = append(d.ranges, at)
	}
	if d.running {
		return false
	}
	d.running = p.WhileAlive(func() { p.repair(d) })
	return d.running
}

// repair runs until the log has no known damage, or is replaced.
func (p *Repairer) repair(d *damage) {
	done := false
	defer func() {
		if !done { // the next report starts another
			d.mu.Lock()
			defer d.mu.Unlock()
			d.running = false
		}
	}()
	for attempt := 0; p.Ctx.Err() == nil && p.damage.Load() == d; attempt++ {
		err := p.patchAll(d)
		if done, err = d.finish(err); done {
			p.Logger.Info("replica has no damage left", "partition", p.ID.String())
			return
		}
		if err == nil {
			continue // more was reported meanwhile
		}
		p.discard.CompareAndSwap(d.log, nil) // an earlier consent has expired
		if refused := p.Peers.askToRecopy(d.log); refused == nil {
			p.discard.Store(d.log)
			p.Restart()
		} else if d.fail(fmt.Sprintf("%v; %v", err, refused)) {
			p.Logger.Warn("cannot repair the replica yet; retrying", "partition", p.ID.String(), "err", err, "why", refused)
		}
		backoff.Sleep(p.Ctx, repairBackoff.Delay(attempt))
	}
}

// finish ends the repair if no damage is left. Otherwise it returns what patching has not repaired.
func (d *damage) finish(failed error) (done bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if failed == nil {
		failed = d.recopy
	}
	if failed == nil && len(d.ranges) == 0 {
		d.running, d.problem = false, ""
		return true, nil
	}
	return false, failed
}

// fail records why the damage lasts, and reports whether that is news.
func (d *damage) fail(problem string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	news := d.problem == ""
	d.problem = problem
	return news
}

// Lasting says why the replica is still damaged after an attempt to repair it; "" if it is not.
func (p *Repairer) Lasting() string {
	d := p.damage.Load()
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.problem
}

// Readable says that the whole log can be read, as far as is known.
func (p *Repairer) Readable() bool {
	d := p.damage.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.ranges) == 0 && (d.recopy == nil || errors.Is(d.recopy, errPartial))
}

// pending returns the ranges that are not repaired yet.
func (d *damage) pending() []offsetRange {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.ranges)
}

// patchAll tries each damaged range once, and returns the first failure.
func (p *Repairer) patchAll(d *damage) (failed error) {
	before := d.patched
	var scanned offsetRange
	for _, r := range d.pending() {
		if err := p.patchRange(d, r); errors.Is(err, errNoAnswer) {
			failed = err
			break // the other ranges would wait as long
		} else if err != nil {
			if failed == nil {
				failed = err
			}
			continue
		}
		d.mu.Lock()
		d.ranges = slices.DeleteFunc(d.ranges, func(x offsetRange) bool { return x == r })
		d.mu.Unlock()
		if r.next < scanned.first || r.next > scanned.next {
			scanned = offsetRange{r.next, lookAhead(d.log, r.next)}
		}
	}
	if d.patched > before {
		p.RestartFailed() // it may have failed on this damage
	}
	return failed
}

// lookAhead reads on from an offset, so that the log reports more damage, and returns where it ended.
func lookAhead(log *persistence.Log, from record.Offset) record.Offset {
	for end, read, found := log.Next(), 0, 0; from < end && read < lookAheadBytes && found < damagedMax; {
		next, bytes, err := log.Scrub(from, end, readChunk)
		if next <= from {
			break
		}
		if from, read = next, read+bytes; err != nil {
			found++
		}
	}
	return from
}

// patchRange replaces the damaged batches of r.
func (p *Repairer) patchRange(d *damage, r offsetRange) error {
	for from := max(r.first, d.log.Start()); from < min(r.next, d.log.Next()); {
		e, ok, err := d.log.Find(from)
		if err != nil || !ok {
			return err
		}
		if from = e.Last + 1; intact(d.log, e) {
			continue
		}
		if err := p.patch(d, e); err != nil {
			return fmt.Errorf("offsets %d to %d are damaged: %w", e.Base, e.Last, err)
		}
	}
	return nil
}

func (p *Repairer) patch(d *damage, e persistence.Entry) error {
	if d.patched >= patchedMax {
		return errors.New("too many batches are damaged to repair each")
	}
	batch, from, err := p.Peers.fetchEntry(d.log, e)
	if err != nil {
		return err
	}
	partial, err := d.log.Patch(e, batch)
	if err != nil {
		return err
	}
	if !intact(d.log, e) {
		return errors.New("the repaired batch cannot be read back")
	}
	p.Logger.Info("repaired a damaged batch from another replica", "partition", p.ID.String(), "first", int64(e.Base), "last", int64(e.Last), "from", from)
	if d.patched += len(batch); partial || d.patched >= patchedMany {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.recopy = cmp.Or(d.recopy, errPartial)
	}
	return nil
}

// intact says whether the batch of e is whole, both in the page cache and on the disk.
func intact(log *persistence.Log, e persistence.Entry) bool {
	b, err := log.Read(e, nil)
	record.PutBuffer(b)
	if err == nil {
		_, _, err = log.Scrub(e.Base, e.Last+1, 1)
	}
	return !errors.As(err, new(*persistence.ErrDamaged))
}
