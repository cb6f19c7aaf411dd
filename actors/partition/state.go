package partition

import (
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Others read the state of a partition while its actor changes it. Only what is
// here changes it, and holds the lock for that.

// none says that a batch is no repeat.
const none = record.Offset(-2)

// checkAndPropose checks b, and takes note of it at base when it is new. dup is
// where its repeat lies, -1 where that is not known any more.
func (c *core) checkAndPropose(b record.Batch, o Origin, g partitionlog.Guard, base record.Offset, now int64) (dup record.Offset, err error) {
	c.stateMu.Lock()
	defer c.stateMu.Unlock()
	found, err := c.state.Check(b, o, g)
	if errors.Is(err, ErrOutOfOrder) && o == Client && c.compactedTo() > 0 {
		err = c.state.CheckRelearned(b, err, c.expiredAt)
	}
	switch {
	case err != nil:
		return none, err
	case found != nil:
		return found.Base, nil
	}
	if err := c.guardAcrossGap(b, o, now); err != nil {
		return none, err
	}
	if o == Client {
		if err := c.admitProducer(b, now); err != nil {
			return none, err
		}
	}
	c.state.Propose(base, b, now)
	return none, nil
}

// proposeAgain takes note of what is on its way, and of nothing else.
func (s *shared) proposeAgain(list []*pending, now int64) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.state.DropProposed()
	for _, x := range list {
		s.state.Propose(x.base, x.Batch, now)
	}
}

// proposed takes note of a batch that is in the log, and not known to be
// committed. Of one with records its header will do.
func (s *shared) proposed(base record.Offset, b record.Batch, now int64) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.state.Propose(base, b, now)
}

func (s *shared) dropProposed() {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.state.DropProposed()
}

func (s *shared) beginEpoch(epoch int32, start record.Offset) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.state.BeginEpoch(epoch, start)
}

func (s *shared) epochAt(o record.Offset) int32 {
	s.stateMu.RLock()
	defer s.stateMu.RUnlock()
	return s.state.EpochAt(o)
}

// commit takes note of committed entries. Some may be known already: the state
// that came with a snapshot is that of a later moment than the log it began.
func (c *core) commit(entries []*raftpb.Entry) (changed bool, cut record.Offset) {
	c.stateMu.Lock()
	defer c.stateMu.Unlock()
	index := c.agingIndex()
	for _, e := range entries {
		base, data := none, e.GetData()
		switch {
		case e.GetType() != raftpb.EntryNormal:
			changed = true
		case len(data) == 0: // a term begins
			if c.view.hw >= c.state.Next() { // a state that is ahead has the epochs up to there
				c.state.BeginEpoch(int32(e.GetTerm())-1, c.view.hw)
			}
		case tiered.IsHead(data):
			cut = max(cut, c.applyHead(data))
		case len(data) == forgetBytes && (data[0] == forgetEntry || data[0] == forgetHostsEntry):
			c.applyForget(data)
		case len(data) < record.HeaderSize:
			if c.applyStateEntry(data) {
				break
			}
			to, err := parseTrim(data)
			if err != nil {
				c.slog.Warn("cannot decode Raft entry", "partition", c.id.String(), "index", e.GetIndex(), "err", err)
			}
			cut = max(cut, to)
		default:
			b := record.Batch(data)
			base = b.BaseOffset()
			c.state.Follow(base, b, c.now)
			if base >= index.Next() {
				index.AddBatch(b, c.now)
			}
			c.view.hw = max(c.view.hw, b.LastOffset()+1)
			c.gapTerm = electionTerm(b)
			if b.Blank() {
				c.blanksTo = max(c.blanksTo, b.LastOffset()+1)
				cut = max(cut, c.evictSkipped(b))
			} else {
				c.hasRecords = true
				if len(b) > record.HeaderSize {
					c.meter.add(base, b.LastOffset()+1, c.now)
				}
			}
			c.kept.batches++
			c.kept.bytes += len(b)
		}
		if len(c.open) > 0 {
			c.decide(e, base)
		}
	}
	c.view.stable = c.state.LastStable(c.view.hw)
	if c.state.ProducerBytes() != c.memory.bytes {
		c.boundMirroredProducers()
		c.accountProducers()
	}
	return changed, cut
}

// restored makes state what is known from now on.
func (s *shared) restored(state *partitionlog.State, index *partitionlog.Index) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.state = state
	s.index.Store(index)
	s.accountProducers()
}

// forget drops what lies below start.
func (c *core) forget(start record.Offset) {
	c.stateMu.Lock()
	defer c.stateMu.Unlock()
	c.trimState(c.state, start)
	c.index.Load().Trim(start)
	c.view.stable = c.state.LastStable(c.view.hw)
}

// dropAborted forgets the aborted transactions with these markers.
func (s *shared) dropAborted(markers []record.Offset) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	s.state.DropAborted(markers)
}

// snapshot is what is known beside the log.
func (s *shared) snapshot() []byte {
	s.stateMu.RLock()
	defer s.stateMu.RUnlock()
	return s.state.Append(headPrefix(s.head.Load()))
}
