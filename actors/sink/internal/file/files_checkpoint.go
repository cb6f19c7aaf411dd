package file

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/internal/checkpoint"
)

// Checkpointer is a Backend that can keep a topic channel's checkpoint in Location.Dir.
type Checkpointer interface {
	Checkpoint(name string) checkpoint.Store
}

// lake is the checkpoint.Lake of a sink.
type lake struct {
	backend Checkpointer
	at      Location
}

func (l lake) Store(name string) checkpoint.Store { return l.backend.Checkpoint(name) }

// Adopt takes the files of newer. Any other file of own is published by now or does not count,
// so it stays only as one that was never committed, whose in-use name recovery removes.
func (l lake) Adopt(own, newer map[string][]byte) (map[string][]byte, error) {
	state, taken := maps.Clone(newer), map[string]bool{}
	var next uint64
	for key, value := range newer {
		number, isFile := keyNumber(key)
		if !isFile {
			continue
		}
		rec, err := decodeFileRecord(value)
		if err = cmp.Or(err, l.confine(&rec)); err != nil {
			return nil, err
		}
		state[key], next = rec.encode(), max(next, number+1)
		for r := &rec; r != nil; r = r.Output {
			taken[r.Path] = true
		}
	}
	for key, value := range own {
		_, isFile := keyNumber(key)
		rec, err := decodeFileRecord(value)
		if !isFile || err != nil {
			continue
		}
		for r := &rec; r != nil; r = r.Output {
			if !taken[r.Path] {
				state[fileKeyPrefix+strconv.FormatUint(next, 10)] = r.uncommitted().encode()
				next++
			}
		}
	}
	return state, nil
}

func (r Record) uncommitted() Record {
	r.Length, r.Events, r.Renaming = 0, 0, false
	r.Upload, r.Span, r.Output = nil, nil, nil
	return r
}

// confine puts a file of a checkpoint into this sink's directory. Its writer may have had another
// name for that, and whoever can write to the lake must not steer the sink out of it.
func (l lake) confine(rec *Record) error {
	for ; rec != nil; rec = rec.Output {
		if !filepath.IsLocal(rec.Path) || !filepath.IsLocal(rec.Final) {
			return fmt.Errorf("file %.200q is outside the lake", rec.Path)
		}
		rec.Store, rec.Dir = l.at.Store(), l.at.Dir
	}
	return nil
}

// attach brings the sink's state up to the lake's.
func (s *files) attach() (err error) {
	backend, ok := s.backend.(Checkpointer)
	if !ok || s.env.Internal.Checkpoints == nil {
		s.env.Internal.Checkpoints = nil
		return nil
	}
	s.env.State, err = s.env.Internal.Checkpoints.Attach(lake{backend, s.stores.at})
	return err
}

// confirmLake fails if another cluster has taken the lake over.
func (s *files) confirmLake() error {
	if s.env.Internal.Checkpoints == nil {
		return nil
	}
	return asUnavailable(s.env.Internal.Checkpoints.Check())
}

// flushEvery is how soon the checkpoint has the files that were begun or published since a
// commit. Another cluster needs that only to clean up.
const flushEvery = time.Second

// flushShare keeps the flushes of a large state to a tenth of the time.
const flushShare = 10

// flushTimeout bounds how long that holds up a commit or a stop.
const flushTimeout = 5 * time.Second

func (s *files) flushCheckpoint(ctx context.Context) {
	if s.env.Internal.Checkpoints == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	if err := s.env.Internal.Checkpoints.Flush(ctx); err != nil {
		s.env.Log.Debug("cannot update the lake's checkpoint; the next commit does", "err", err)
	}
}
