package partition

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A replica repairs a damaged batch with another replica's copy of the same Raft entry, and
// serves meanwhile. What that cannot repair, it discards and copies again from the leader, but
// only after the leader has verified its own log: see repair_peers.go.
//
// The repair runs beside the actor and needs nothing of it, because damage may keep the actors
// of all replicas from starting.

const (
	// damagedMax bounds the ranges that wait. Others are found again by the next read.
	damagedMax = 1024
	// lookAheadBytes are verified behind a damaged batch: damage seldom comes alone, and a
	// replica that starts reads about this much.
	lookAheadBytes = keepBytes
	// Small patches are stored in Badger. From patchedMany bytes on, the replica asks to be copied
	// again; at patchedMax it stops patching.
	patchedMany, patchedMax = 16 << 20, 512 << 20
)

var repairBackoff = backoff.Policy{Min: time.Second, Max: 10 * time.Second}

var (
	// errCorruptState says that what is stored beside the log cannot be decoded.
	errCorruptState = errors.New("corrupt partition state")
	// errPartial is the only reason for a new copy that leaves every batch readable.
	errPartial = errors.New("a segment is beyond repair, and the replica has to be copied again")
)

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

// ReportDamage is told of damage in the partition's log, and has it repaired. The log itself
// reports what any of its readers meets.
func (r Ref) ReportDamage(err error) {
	if errors.As(err, new(*persistence.ErrDamaged)) {
		r.p.unreadable(err)
	}
}

// retriable makes damage that other replicas can repair an error that Kafka's clients retry.
func (p *part) retriable(err error) error {
	if errors.Is(err, persistence.ErrOffline) { // the actor has yet to notice
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	if errors.As(err, new(*persistence.ErrDamaged)) && len(p.status.Load().Voters) > 1 {
		return fmt.Errorf("%w: %w", err, kerr.KafkaStorageError)
	}
	return err
}

// watchLog begins to repair the damage that readers of log meet.
func (p *part) watchLog(log *persistence.Log) {
	d := p.damage.Load()
	if d == nil || d.log != log {
		d = &damage{log: log}
		p.damage.Store(d)
	}
	log.OnDamage(func(err *persistence.ErrDamaged) { p.noteDamage(d, err) })
}

// unreadable takes a failed read for damage, unless it has another explanation.
func (p *part) unreadable(err error) {
	transient := []error{persistence.ErrCut, persistence.ErrTrimmed, persistence.ErrClosed, persistence.ErrStopped, persistence.ErrNoSpace, persistence.ErrOffline}
	if d := p.damage.Load(); d != nil && !slices.ContainsFunc(transient, func(t error) bool { return errors.Is(err, t) }) {
		p.noteDamage(d, err)
	}
}

func (p *part) noteDamage(d *damage, err error) {
	if d.log.Offline() == nil && p.startRepair(d, err) { // logged before the reader answers its client
		p.Log.Error("partition damaged", "partition", p.ID.String(), "err", err)
	}
}

// startRepair adds err to the known damage, and reports whether a repair has begun for it.
func (p *part) startRepair(d *damage, err error) bool {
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
	d.running = p.whileAlive(func() { p.repair(d) })
	return d.running
}

// repair runs until the log has no known damage, or is replaced.
func (p *part) repair(d *damage) {
	done := false
	defer func() {
		if !done { // the next report starts another
			d.mu.Lock()
			defer d.mu.Unlock()
			d.running = false
		}
	}()
	for attempt := 0; p.life.Err() == nil && p.damage.Load() == d; attempt++ {
		err := p.patchAll(d)
		if done, err = d.finish(err); done {
			p.Log.Info("replica has no damage left", "partition", p.ID.String())
			return
		}
		if err == nil {
			continue // more was reported meanwhile
		}
		p.discard.CompareAndSwap(d.log, nil) // an earlier consent has expired
		if refused := p.askToRecopy(d.log); refused == nil {
			p.discard.Store(d.log)
			_ = p.Tree.Restart(p.pid.Load().Id) // fails only if the partition has stopped
		} else if d.fail(fmt.Sprintf("%v; %v", err, refused)) {
			p.Log.Warn("cannot repair the replica yet; retrying", "partition", p.ID.String(), "err", err, "why", refused)
		}
		backoff.Sleep(p.life, repairBackoff.Delay(attempt))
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

// lasting says why the replica is still damaged after an attempt to repair it; "" if it is not.
func (d *damage) lasting() string {
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.problem
}

// readable says that the whole log can be read, as far as is known.
func (d *damage) readable() bool {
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
func (p *part) patchAll(d *damage) (failed error) {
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
	if part, err := p.Tree.Get(p.pid.Load().Id); err == nil && d.patched > before && part.State != supervise.Running {
		_ = p.Tree.Restart(part.Path) // it may have failed on this damage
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
func (p *part) patchRange(d *damage, r offsetRange) error {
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

func (p *part) patch(d *damage, e persistence.Entry) error {
	if d.patched >= patchedMax {
		return errors.New("too many batches are damaged to repair each")
	}
	batch, from, err := p.fetchEntry(d.log, e)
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
	p.Log.Info("repaired a damaged batch from another replica", "partition", p.ID.String(), "first", int64(e.Base), "last", int64(e.Last), "from", from)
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
