package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Where the log begins is the leader's to decide. In a group of several it is
// said by an entry without records, so that it holds for whoever leads next: who
// deleted records does not see them again. Each member then gives its own part
// back when it applies that entry. (How the entry looks: FORMAT.md.)

const (
	trimEntry = 1
	trimBytes = 9
	// trimShare: retention says so when it gives back this share of the log at
	// least, so that a log has few such entries however busy it is.
	trimShare = 64
)

// errEntry says that an entry without records is of no kind that is known.
var errEntry = errors.New("invalid partition entry")

func appendTrim(to record.Offset) []byte {
	return binary.BigEndian.AppendUint64([]byte{trimEntry}, uint64(to))
}

func parseTrim(data []byte) (record.Offset, error) {
	if len(data) != trimBytes || data[0] != trimEntry {
		return 0, fmt.Errorf("%w: %d bytes", errEntry, len(data))
	}
	return record.Offset(binary.BigEndian.Uint64(data[1:])), nil
}

// trim is a wish to begin the log at to that waits.
type trim struct {
	to   record.Offset
	done func(record.Offset, error)
}

// startKnown is where the log begins, by its entries as well: the one that said
// so may have been applied without that being on disk.
func (c *core) startKnown(start record.Offset) (record.Offset, error) {
	var list []persistence.Entry
	err := c.log.Recordless(func(e persistence.Entry) error {
		if e.Index <= c.applied && e.Bytes == trimBytes && raftpb.EntryType(e.Type) == raftpb.EntryNormal {
			list = append(list, e)
		}
		return nil
	})
	if err != nil {
		return start, err
	}
	for _, e := range list {
		data, err := c.log.Read(e, nil)
		if err != nil {
			return start, err
		}
		if to, err := parseTrim(data); err == nil {
			start = max(start, to)
		}
	}
	return start, nil
}

// deleteRecords gives back what lies below to, and tells done when that holds.
func (c *core) deleteRecords(to record.Offset, done func(record.Offset, error)) {
	if !c.view.leading || (c.headMayBeStale() || c.awaitsGapCheck()) && c.awaitsTier() || c.awaitsBackupCheck() && !c.refilling() {
		done(-1, fmt.Errorf("delete records of %s: %w", c.id, ErrNotLeader))
		return
	}
	start := c.startOf(c.view)
	low, err := partitionlog.DeleteTo(to, start, c.view.hw)
	switch {
	case errors.Is(err, partitionlog.ErrOffsetOutOfRange):
		done(-1, fmt.Errorf("delete records of %s below %d: %w: the log holds offsets %d to %d", c.id, to, ErrOffsetOutOfRange, start, c.view.hw))
	case err != nil:
		done(-1, fmt.Errorf("delete records of %s: %w", c.id, err))
	case low == start:
		done(low, nil)
	default:
		c.beginAt(low, done)
	}
}

// retentionLimit keeps retention from deleting what read_committed consumers could not read yet.
type retentionLimit struct {
	held bool          // an open transaction held the last check back
	at   record.Offset // the last stable offset then
}

// apply returns to, or the last stable offset if that is lower. What a transaction has held
// back stays for one more check after its end, so that waiting consumers get all of it.
func (l *retentionLimit) apply(to, stable record.Offset) record.Offset {
	limit := stable
	if l.held {
		limit = min(limit, l.at)
	}
	l.held, l.at = to > stable, stable
	return min(to, limit)
}

// retained hears from retention where the log should begin.
func (c *core) retained(to record.Offset, size, gone int64) {
	to = c.retention.apply(to, c.view.stable)
	if to <= c.view.start || !c.view.leading || c.awaitsTier() {
		return
	}
	worth := gone*trimShare >= size || gone >= c.config.Load().SegmentBytes || to == c.view.hw
	if !worth && !c.member.Alone() {
		return
	}
	c.beginAt(to, func(_ record.Offset, err error) {
		period.Retention.FiredIf(err == nil && c.config.Load().Retention.Age >= 0)
		if err != nil && !errors.Is(err, ErrNotLeader) {
			c.slog.Warn("retention", "partition", c.id.String(), "err", err)
		}
	})
}

// beginLocallyAt has the local log of every member begin at to.
func (c *core) beginLocallyAt(to record.Offset, done func(record.Offset, error)) {
	if c.member.Alone() {
		c.trims = append(c.trims, trim{to, done})
		c.trimTo(to, (*core).answerTrims)
		return
	}
	if err := c.member.Propose(appendTrim(to)); err != nil {
		done(-1, fmt.Errorf("trim %s: %w", c.id, ErrNotLeader))
		return
	}
	c.trims = append(c.trims, trim{to, done})
}

// trimTo gives back what lies below to, and calls then when that is on disk. What
// is known of batches that go, their producers' sequences above all, has to be on
// disk by then: no start can read it from them any more.
func (c *core) trimTo(to record.Offset, then func(*core, error)) {
	w := &persistence.Write{}
	if err := c.member.State().Compact(w, to); err != nil {
		then(c, fmt.Errorf("trim %s: %w", c.id, err))
		return
	}
	if to > c.kept.next || c.head.Load() != nil { // the entry of the Head may go too
		c.keepWith(w)
	}
	c.host.write(w, func(c *core, err error) {
		if err != nil {
			then(c, fmt.Errorf("trim %s: %w", c.id, err))
			return
		}
		c.kept.next = max(c.kept.next, to)
		c.view.start = max(c.view.start, to)
		c.view.hw = max(c.view.hw, c.view.start)
		c.forget(c.view.start)
		c.publish(c.view)
		then(c, nil)
	})
}

// answerTrims tells those who wanted the log to begin where it does now.
func (c *core) answerTrims(err error) {
	all := c.trims
	c.trims = all[:0] // after a panic nobody is answered twice
	for _, t := range all {
		switch {
		case err != nil:
			t.done(-1, err)
		case t.to <= c.view.start:
			t.done(c.view.start, nil)
		default:
			c.trims = append(c.trims, t)
		}
	}
	clear(all[len(c.trims):])
}

// dropTrims answers those of whose wish nobody knows what becomes of it.
func (c *core) dropTrims(why error) {
	if len(c.trims) > 0 {
		c.answerTrims(fmt.Errorf("trim %s: %w", c.id, why))
	}
}

// expire forgets producers that have been silent for so long.
func (c *core) expire(after time.Duration) {
	c.stateMu.Lock()
	defer c.stateMu.Unlock()
	period.ProducerExpiry.FiredIf(c.state.Expire(c.now, after) > 0)
	c.accountProducers()
}

// pardon takes all producers for heard now.
func (c *core) pardon() {
	c.stateMu.Lock()
	defer c.stateMu.Unlock()
	c.state.Pardon(c.now)
}
