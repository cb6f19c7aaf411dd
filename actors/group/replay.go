package group

import (
	"log/slog"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/topic/logscan"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// replayLog is the part of partition.Ref that replay needs.
type replayLog interface {
	logscan.Log
	Aborted(from, to record.Offset) []partitionlog.Aborted
}

// replay takes a chunk of the log over, and returns the offset behind it.
func replay(s *State, log replayLog, from, to record.Offset, logger *slog.Logger) (record.Offset, error) {
	return logscan.Step(log, from, to, func(b record.Batch) error {
		// If a repair has dropped the abort marker, the producer's next commit must not count for these.
		if isAborted(log, b) {
			return nil
		}
		return replayBatch(s, b, from, logger)
	})
}

func isAborted(log replayLog, b record.Batch) bool {
	if !b.Transactional() || b.Control() {
		return false
	}
	overlapping := log.Aborted(b.BaseOffset(), b.LastOffset()+1)
	return slices.ContainsFunc(overlapping, func(a partitionlog.Aborted) bool { return a.Producer == b.ProducerID() })
}

// replayBatch takes over the records of a batch from an offset on.
func replayBatch(s *State, b record.Batch, from record.Offset, logger *slog.Logger) error {
	if b.Control() {
		return replayControl(s, b)
	}
	producer := int64(-1)
	if b.Transactional() {
		producer = b.ProducerID()
		s.unmarked[producer] = b.BaseOffset()
	}
	return logscan.Records(b, func(offset record.Offset, r *record.Iterator) {
		if offset < from {
			return
		}
		if err := s.Replay(r.Key(), r.Value(), producer); err != nil {
			logger.Warn("group coordinator skips a record that it cannot decode", "offset", offset, "err", err)
		}
	})
}

func replayControl(s *State, b record.Batch) error {
	delete(s.unmarked, b.ProducerID())
	if b.Count() == 0 {
		// Compaction empties a marker once all offsets of its transaction are aborted or superseded.
		s.ReplayMarker(Marker{b.ProducerID(), false})
		return nil
	}
	m, err := partitionlog.ParseMarker(b)
	if err != nil {
		return err
	}
	s.ReplayMarker(Marker{b.ProducerID(), m.Commit})
	return nil
}

// abortUnmarked ends the transactions below the last stable offset whose markers were not in the
// log. No other marker will come, and their offsets would stay unstable for good.
func (s *State) abortUnmarked(stable record.Offset, logger *slog.Logger) {
	for _, producer := range slices.Sorted(maps.Keys(s.unmarked)) {
		if offset := s.unmarked[producer]; offset < stable {
			logger.Warn("a transaction's marker is lost; its groups keep their earlier offsets", "producer", producer, "offset", offset)
			delete(s.unmarked, producer)
			s.ReplayMarker(Marker{producer, false})
		}
	}
}
