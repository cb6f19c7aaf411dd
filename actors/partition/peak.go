package partition

import (
	"context"
	"encoding/binary"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// peakEntry is the Raft entry that gives all replicas the peak of the log that they have copied; see FORMAT.md.
	peakEntry      = 5
	peakEntryBytes = 9
	// peakSlack is by how many offsets a copy may overstate the peak without a peakEntry.
	peakSlack = 1000
	// peakMemory is for how long a peak counts, at least.
	peakMemory = 7 * 24 * time.Hour
)

// peakMeter finds a partition's peak rate, which sizes its offset gap after a loss. Every replica
// counts the batches that it commits, by its own clock.
//
// Records that it could not time, because they were copied or replayed, count as having come at
// once. So it errs only towards a wider gap. Its fields are stored in this order.
type peakMeter struct {
	// Count is of the window that began at WindowMs.
	WindowMs, Count int64
	// Current is the highest Count since WeekMs, and Previous that of the week with records before.
	WeekMs, Current, Previous int64
	// Next is the first offset that is not counted.
	Next record.Offset
}

func (m *peakMeter) peak() lineage.Peak { return lineage.Peak(max(m.Current, m.Previous, 1)) }

// add counts the offsets [base, end), which were committed at a time in ms.
func (m *peakMeter) add(base, end record.Offset, now int64) {
	if now < m.WindowMs || now-m.WindowMs >= lineage.PeakWindow.Milliseconds() {
		m.WindowMs, m.Count = now, 0
		if now-m.WeekMs >= peakMemory.Milliseconds() {
			m.WeekMs, m.Previous, m.Current = now, m.Current, 0
		}
	}
	m.count(base, end)
}

func (m *peakMeter) count(base, end record.Offset) {
	m.Count += int64(end - base)
	m.Current = max(m.Current, m.Count)
	m.Next = end
}

// assumedMeter is that of a log whose offsets below end were not counted.
func assumedMeter(end record.Offset) peakMeter {
	return peakMeter{Current: int64(lineage.PeakOf(int64(end))), Next: end}
}

var peakKey = stateKey{persistence.KeyTimes, 'p'}

func (c *core) encodePeak() []byte {
	value, _ := binary.Append(nil, binary.BigEndian, &c.meter) // its size is fixed
	return value
}

func (c *core) restorePeak(_ *partitionlog.Index, hw record.Offset) error {
	c.setMeter(loadMeter(c.log, hw))
	return nil
}

// loadMeter returns the stored meter, with the later batches below end. An estimate replaces what
// cannot be read: other reads report that damage.
func loadMeter(log journal, end record.Offset) (m peakMeter) {
	value, found, err := log.Get(peakKey.in(log))
	if found {
		_, err = binary.Decode(value, binary.BigEndian, &m)
	} else if err == nil {
		m, err = indexedMeter(log)
	}
	if from := max(m.Next, log.Start()); err == nil && from < end {
		err = log.Entries(from, func(e persistence.Entry) bool {
			if e.Base < end && e.Records() && e.Bytes > record.HeaderSize {
				m.count(e.Base, e.Last+1)
			}
			return e.Last+1 < end
		})
	}
	if err != nil {
		return assumedMeter(end)
	}
	return m
}

// StoredPeak is the peak rate of a replica that does not run.
func StoredPeak(log *persistence.Log) lineage.Peak {
	m := loadMeter(log, log.Next())
	return m.peak()
}

// Peak is the partition's peak rate, as this replica has seen it.
func (r Ref) Peak() lineage.Peak {
	r.p.producers.Mu.RLock()
	defer r.p.producers.Mu.RUnlock()
	return r.p.meter.peak()
}

func (s *shared) setMeter(m peakMeter) {
	s.producers.Mu.Lock()
	defer s.producers.Mu.Unlock()
	s.meter = m
}

// SetPeak proposes the peak of the log that a partition was restored from, in place of the speed of
// that copy. The step that ends the restore commits and stores it.
func (l TierLog) SetPeak(ctx context.Context, peak lineage.Peak) error {
	_, err := askActor(ctx, l.ref, func(a *Actor, done func(struct{}, error)) {
		done(struct{}{}, a.core.proposePeak(peak))
		a.drive()
	})
	return err
}

func (c *core) proposePeak(peak lineage.Peak) error {
	return c.member.Propose(binary.BigEndian.AppendUint64([]byte{peakEntry}, uint64(peak)))
}

// sharePeak is for a follower that is about to copy the log, and would take that speed for the peak.
func (c *core) sharePeak() {
	if peak := c.meter.peak(); c.view.Leading && !c.member.Alone() && int64(c.view.HW) > int64(peak)+peakSlack {
		_ = c.proposePeak(peak) // without it, the follower errs towards a wider gap
	}
}

func isSnapshot(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgSnap }

// applyPeak is called with producers.Mu held.
func (c *core) applyPeak(entry []byte) {
	c.meter = peakMeter{Current: int64(binary.BigEndian.Uint64(entry[1:])), Next: c.view.HW}
	c.kept.batches++ // so that a stop stores it
}
