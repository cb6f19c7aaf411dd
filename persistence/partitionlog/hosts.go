package partitionlog

// HostPosition is how far the sink of an edge host has written to a partition.
type HostPosition struct {
	ID, Position int64
	Time         int64 // of its last batch, in ms since the epoch
}

// HostPositions returns the committed ones, in any order.
func (s *State) HostPositions() (all []HostPosition) {
	for id, p := range s.producers { // batches of Kafka sinks are never packed
		if id >= hostProducerIDMin && p.count > 0 {
			all = append(all, HostPosition{id, p.position(), p.lastTime})
		}
	}
	return all
}

// RestoreHost notes a position whose batch is only in the tier. It takes none back, and ignores
// one that no host can have.
func (s *State) RestoreHost(h HostPosition) {
	if committed, _ := s.Fed(h.ID); h.ID < hostProducerIDMin || h.Position <= committed || h.Position > PositionMax {
		return
	}
	epoch, sequence := FeederSequence(h.Position)
	if s.producers[h.ID] == nil {
		s.add(new(newProducer(h.ID, epoch)))
	}
	s.producers[h.ID].apply(&digest{epoch: epoch, seq: sequence, now: h.Time})
}
