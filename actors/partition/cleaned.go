package partition

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"sort"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Each replica removes expired tombstones and transaction markers ("deletes") by itself. A follower
// that has a record, and continues from a log that has lost the record's delete, would keep it for
// ever. So the leader says what its log has lost, and such a follower is refilled.

// errMissedDeletes ends a core whose log has to be discarded.
var errMissedDeletes = errors.New("the leader has removed tombstones or transaction markers that this replica lacks")

// cleaned describes the deletes that a log has lost, by its own compaction or by that of the log
// that it was copied from. The zero value says none. Invariants:
//
//   - No entry after index has lost a delete.
//   - Logs with equal values have lost the same deletes, so one may continue a copy of the other.
//   - It is on disk before a compaction takes effect, and with the entries that were copied.
type cleaned struct {
	index   uint64
	version uint64 // a hash; it has no order
}

var cleanedKey = stateKey{persistence.KeySnapshot, 'e'}

const (
	// cleanedKind tells an encoded value from a fullHint, which may precede it in a message.
	cleanedKind  = 2
	cleanedBytes = 17
)

func (x cleaned) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{cleanedKind}, x.index)
	return binary.BigEndian.AppendUint64(b, x.version)
}

// parseCleaned reads the value that b ends with.
func parseCleaned(b []byte) (x cleaned, ok bool) {
	b = b[max(len(b)-cleanedBytes, 0):]
	if len(b) < cleanedBytes || b[0] != cleanedKind {
		return x, false
	}
	return cleaned{binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:])}, true
}

// nextCleaned returns a value that no other log has.
func (c *core) nextCleaned(index uint64) cleaned {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, c.cleaned.version, c.node, c.view.Now) // a hash does not fail
	return cleaned{index, h.Sum64()}
}

func (c *core) loadCleaned(*partitionlog.Index, record.Offset) error {
	v, stored, err := c.log.Get(cleanedKey.in(c.log))
	if err != nil {
		return err
	}
	if stored {
		if c.cleaned, c.cleanedStored = parseCleaned(v); !c.cleanedStored {
			return fmt.Errorf("%w: invalid record of removed tombstones, %d bytes", errCorruptState, len(v))
		}
		return nil
	}
	return c.presumeCleaned()
}

func (c *core) setCleaned(w *persistence.Write, x cleaned) {
	c.cleaned, c.cleanedStored = x, true
	w.Sets = append(w.Sets, persistence.KV{Key: cleanedKey.in(c.log), Value: x.encode()})
}

// storeCleaned records which deletes a compaction removes. It may take effect once then is called.
func (c *core) storeCleaned(pass *partitionlog.Pass, then func(*core, error)) {
	next, index := c.cleaned, pass.LastCleaned
	if index > 0 {
		next = c.nextCleaned(max(index, next.index))
	} else if c.cleanedStored {
		then(c, nil)
		return
	}
	w := &persistence.Write{}
	if index > 0 && index == next.index {
		w.Sets = append(w.Sets, persistence.KV{Key: cleanedEndKey.in(c.log), Value: encodeCleanedEnd(pass)})
	}
	c.setCleaned(w, next)
	c.host.write(w, then)
}

// stampCleaned marks the messages for followers that are behind a removed delete. Raft
// ignores the Context of these.
func (c *core) stampCleaned(list []*raftpb.Message) {
	for _, m := range list {
		if after, ok := continuesAfter(m); ok && after < c.cleaned.index {
			m.Context = c.cleaned.encode()
		}
	}
}

// continuesAfter returns the index after which m continues a follower's log, if it does.
func continuesAfter(m *raftpb.Message) (index uint64, ok bool) {
	if m.GetType() == raftpb.MsgSnap {
		return m.GetSnapshot().GetMetadata().GetIndex(), true
	}
	return m.GetIndex(), m.GetType() == raftpb.MsgApp && len(m.GetEntries()) > 0
}

// stampOf returns what stampCleaned has put into m.
func stampOf(m *raftpb.Message) (cleaned, bool) {
	if _, ok := continuesAfter(m); !ok {
		return cleaned{}, false
	}
	return parseCleaned(m.GetContext())
}

// checkSource decides whether the log may take the entries that Raft has accepted in a turn.
// They come from a log that has lost the deletes of source.
func (c *core) checkSource(out *replica.Output, source cleaned) error {
	i := slices.IndexFunc(out.Writes, func(w *replica.Write) bool { return len(w.Appends) > 0 })
	if i < 0 || source == c.cleaned {
		return nil
	}
	w := &out.Writes[i].Write
	first := w.Appends[0]
	if first.Type&persistence.TypeAfterGap != 0 {
		first.Index -= uint64(first.Skip) // it stands for those before it too
	}
	switch {
	case first.Index > max(source.index, c.cleaned.index):
	case first.Anew || c.tail.end == 0: // no earlier record stays
		c.setCleaned(w, source)
	case first.Index <= source.index:
		return errMissedDeletes
	default:
		// A copy goes on from a log that has more than the first one, which cannot continue it any more.
		c.setCleaned(w, c.nextCleaned(first.Index-1))
	}
	return nil
}

// Expired deletes are kept for followers that are catching up. Safety does not depend on that,
// see cleaned, but a copy that takes longer than the time between compactions would never end.

// stallLags is for how many times replica.lag.time.max.ms a follower without progress keeps deletes.
const stallLags = 10

// progress is how far a follower has been since some time.
type progress struct {
	term, match uint64
	since       int64 // ms since the epoch
}

// cleanableTo returns the index up to which compaction may remove deletes now.
func (c *core) cleanableTo() uint64 {
	if c.view.Lead == 0 || c.view.Applied <= c.cleaned.index { // it may lead next, or is being filled
		return 0
	}
	if !c.view.Leads {
		return c.view.Applied
	}
	to := min(c.view.Applied, c.slowestFollower())
	if to < c.cleaned.index { // any removal would restart its copy
		return 0
	}
	return to
}

// slowestFollower returns the lowest match index of the members that are neither down nor stalled.
func (c *core) slowestFollower() uint64 {
	stallMillis := stallLags * int64(c.config.Load().Timing.lagTicks()) * tickLength.Milliseconds()
	status, before := c.member.Status(), c.progress
	slowest := status.Last
	c.progress = map[uint64]progress{}
	for _, peer := range status.Progress {
		if peer.Silent || peer.Match >= status.Last {
			continue
		}
		p := before[peer.ID]
		if p.term != c.view.Term || p.match != peer.Match {
			p = progress{c.view.Term, peer.Match, c.view.Now}
		}
		c.progress[peer.ID] = p
		if c.view.Now-p.since < stallMillis {
			slowest = min(slowest, peer.Match)
		}
	}
	return slowest
}

// A topic channel that has delivered a record needs the record's delete, as a follower does. So
// expired deletes stay until the channels have read them, and a channel can ask what it has missed.

// AllRead is what Env.ReadTo returns for a partition that no channel reads.
const AllRead = record.Offset(math.MaxInt64)

// plannedReadAge is how old the positions may be with which a pass is planned. Each partition that
// holds tombstones plans at every turn, and a fresh answer takes a list of the cluster's groups.
const plannedReadAge = time.Second

// readTo returns the offset from which on deletes stay. While that is unknown, all do.
func (p *part) readTo(ctx context.Context, maxAge time.Duration) record.Offset {
	if p.ReadTo == nil {
		return AllRead
	}
	to, err := p.ReadTo(ctx, p.ID, maxAge)
	if err != nil {
		p.Log.Debug("compaction keeps expired tombstones", "partition", p.ID.String(), "err", err)
		return 0
	}
	return to
}

// keepUnread makes c keep the deletes that a channel has yet to read.
func (p *part) keepUnread(ctx context.Context, c *partitionlog.Compaction, log *persistence.Log) error {
	to := p.readTo(ctx, plannedReadAge)
	if to >= log.Next() {
		return nil
	}
	first, ok, err := log.Find(max(to, log.Start()))
	if ok {
		c.KeepDeletesFrom = min(c.KeepDeletesFrom, max(first.Index, 1))
	}
	return err
}

// cleanedEndKey has the Raft index of the last batch from which this replica has removed a delete,
// and the offset after it. The log cannot tell that offset once the batches around it are gone.
var cleanedEndKey = stateKey{persistence.KeySnapshot, 'f'}

func encodeCleanedEnd(pass *partitionlog.Pass) []byte {
	b := binary.BigEndian.AppendUint64(nil, pass.LastCleaned)
	return binary.BigEndian.AppendUint64(b, uint64(pass.CleanedEnd))
}

// CleanedEnd returns an offset from which on the log has lost no tombstone or transaction marker.
func (r Ref) CleanedEnd(ctx context.Context) (record.Offset, error) {
	log := r.p.log.Load()
	if log == nil || !r.p.config.Load().Compact && log.Rewritten() == 0 {
		return 0, nil
	}
	index, err := askActor(ctx, r, func(a *Actor, done func(uint64, error)) { done(a.core.cleaned.index, nil) })
	if err != nil || index == 0 {
		return 0, err
	}
	stored, _, err := log.Get(cleanedEndKey.in(log))
	if err != nil {
		return 0, err
	}
	if len(stored) == 16 && binary.BigEndian.Uint64(stored) >= index {
		return record.Offset(binary.BigEndian.Uint64(stored[8:])), nil
	}
	// No end is stored for this index, as in a copied log. This errs on the high side.
	start := log.Start()
	length := sort.Search(int(log.Next()-start), func(i int) bool {
		precedes, failed := r.Tier().precedes(start+record.Offset(i), index)
		if failed != nil {
			err = failed
		}
		return !precedes
	})
	return start + record.Offset(length), err
}
