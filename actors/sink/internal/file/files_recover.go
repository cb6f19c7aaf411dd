package file

import (
	"fmt"
	"slices"
	"time"
)

// LateCreator is a Backend whose store may carry out a killed run's request to create a
// file after the next run has looked for it. The sink discards such a file after a wait.
type LateCreator interface {
	// CreateWindow is how long after the recovery the file may still appear.
	CreateWindow() time.Duration
}

// recover brings the files of an earlier run to what was committed of them and
// hands those that are still in use to the closer.
func (s *files) recover() error {
	var keys []string
	for key := range s.env.State {
		if n, ok := keyNumber(key); ok {
			keys = append(keys, key)
			s.next = max(s.next, n+1)
		}
	}
	slices.Sort(keys)
	records := make([]Record, len(keys))
	for i, key := range keys {
		var err error
		if records[i], err = decodeFileRecord(s.env.State[key]); err != nil {
			return fmt.Errorf("state %s of sink %s: %w", key, s.env.Name, err)
		}
	}
	found, err := s.recoverOwn(records)
	if err != nil {
		return err
	}
	failed := map[string]bool{} // stores of earlier configurations
	for i, rec := range records {
		if failed[rec.Store] {
			continue
		}
		switch err := s.recoverFile(keys[i], rec, found[i]); {
		case err == nil:
		case rec.Store == s.stores.at.Store():
			return fmt.Errorf("recover file %s: %w", rec.location(), err)
		default: // that store may be gone for good, and must not block the new one
			failed[rec.Store] = true
			if rec.inS3() && rec.Length > 0 {
				s.stores.stranded = err
			}
			s.env.Log.Error("cannot recover in-use files of an earlier hdfs.path; will retry at the next start", "file", rec.location(), "err", err)
		}
	}
	return nil
}

// recoveriesAtOnce is high because a recovery in HDFS waits seconds for heartbeats.
const recoveriesAtOnce = 512

// recoverOwn recovers the files in the sink's current store. The other results are zero.
func (s *files) recoverOwn(records []Record) ([]Recovered, error) {
	found, limit := make([]Recovered, len(records)), 1
	if s.concurrency(1) > 1 {
		limit = recoveriesAtOnce
	}
	return found, each(len(records), limit, func(i int) (err error) {
		if rec := records[i]; rec.Store == s.stores.at.Store() {
			if found[i], err = s.backend.Recover(rec); err != nil {
				return fmt.Errorf("recover file %s: %w", rec.location(), err)
			}
		}
		return nil
	})
}

func (s *files) recoverFile(key string, rec Record, found Recovered) (err error) {
	log := s.env.Log.With("file", rec.location(), "committed", rec.Length)
	if rec.Store != s.stores.at.Store() {
		found, err = s.stores.recover(rec)
	}
	if err == nil && rec.Output != nil && !rec.Rows {
		rec, found, err = s.recoverRepack(rec, found)
	}
	if err == nil && rec.Output != nil {
		if settled, err := s.recoverOutput(key, &rec); settled || err != nil {
			return err
		}
	}
	if err == nil && rec.inS3() && found.Size < rec.Length {
		s.env.Counters.Lost.Note(rec.ID, rec.Events)
	}
	switch {
	case err != nil:
		return err
	case found.Path == "":
		if late, ok := s.backend.(LateCreator); ok && rec.Length == 0 && !rec.Renaming && rec.Output == nil && rec.Store == s.stores.at.Store() {
			s.ready = append(s.ready, &file{set: s, key: key, rec: rec, finished: true, late: true, notBefore: time.Now().Add(late.CreateWindow())})
			return nil
		}
		if rec.Length > 0 && !rec.Renaming {
			log.Error("file with committed events is missing or was replaced; those events are not delivered again")
		}
		s.gone = append(s.gone, key)
		return nil
	case found.Size > rec.Length && s.env.Replays && !s.env.Portable:
		log.Warn("file is newer than this disk, or its file system has no extended attributes, so it keeps its later events; check its end for a partial event or block", "size", found.Size)
	case found.Dropped > 0:
		log.Info("truncated file to its committed length", "size", found.Size+found.Dropped)
	case found.Size < rec.Length:
		log.Error("file is shorter than its committed length; events are missing from it", "size", found.Size)
	}
	awaitsRepack := found.Path == rec.Path && found.Size > 0 && rec.fragmented(rec.Length) // also if written in place
	discard := s.DiscardEmpty && found.Path == rec.Path && found.Size == 0 && rec.Length == 0
	if found.Path == rec.Final && !rec.Rows && !awaitsRepack && !discard {
		s.gone = append(s.gone, key)
		return nil
	}
	if found.Size == 0 {
		s.gone = append(s.gone, key)
		return s.stores.of(rec).Discard(rec)
	}
	log.Info("recovered in-use file of an earlier run", "size", found.Size)
	s.ready = append(s.ready, &file{set: s, key: key, rec: rec, size: found.Size, committed: rec.Length, finished: true, renaming: rec.Renaming})
	return nil
}
