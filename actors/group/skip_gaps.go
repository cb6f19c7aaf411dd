package group

// GapSkip moves a group's offset past an offset gap, if it still stands at From.
type GapSkip struct {
	Group     string
	Topic     TopicID
	Partition int32
	From, To  int64
}

// SkipGaps has the coordinator apply those of skips that it can now. Nobody is told which.
func (r Ref) SkipGaps(skips []GapSkip) { r.c.put(skips) }

func (a *Actor) skipGaps(skips []GapSkip) {
	// The state does not know a transaction's offsets until they are written, and would supersede them.
	if a.state == nil || a.lost || a.txnBatches > 0 {
		return
	}
	a.observeWorld()
	a.step(skips)
}

func (s *State) skipGaps(skips []GapSkip) {
	for _, skip := range skips {
		t, exists := s.world.TopicByID(skip.Topic)
		switch g := s.group(skip.Group); {
		case g == nil || !exists:
		case g.share != nil:
			g.share.skipGap(skip)
		default:
			g.skipGap(topicPartition{t.Name, skip.Partition}, skip)
		}
	}
}

// skipGap keeps the commit's metadata and its time, so that it expires as it would have.
func (g *Group) skipGap(tp topicPartition, skip GapSkip) {
	old := g.offsets[tp]
	if old == nil || old.offset != skip.From || g.unstable(tp) {
		return
	}
	next := *old
	next.offset = skip.To
	next.epoch = -1 // the old one may end before the gap, which a client would take for a truncation
	g.commit(tp, &next)
	g.moved(tp.topic)
}

// skipGap leaves a group with members alone: they may hold records, and their next fetch passes the gap.
func (c *share) skipGap(skip GapSkip) {
	p := sharePartition{skip.Topic, skip.Partition}
	st := c.states[p]
	if st == nil {
		st = &shareState{Start: c.beginning(p)}
	}
	if st.Start == skip.From && len(st.Batches) == 0 && len(c.members) == 0 {
		c.move(p, &shareState{Start: skip.To})
	}
}
