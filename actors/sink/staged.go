package sink

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"

	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/persistence"
)

// StagedEvents counts the events that a sink has committed to files in its staging directory.
// They are in no channel any more, and not in S3 yet. The sink need not be running.
func (k Kinds) StagedEvents(store *persistence.Store, agent, sink, dir string) (int64, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	names := make(map[string]bool, len(entries))
	for _, e := range entries {
		names[e.Name()] = true
	}
	state, err := (&Spec{Agent: agent, Store: store}).state(sink)
	return k.StagedIn(state, names), err
}

// EachRowFile calls fn for the unpublished row files of an agent's sinks, running or not. The names are state names.
func (k Kinds) EachRowFile(store *persistence.Store, agent string, fn func(sink, location string, events int64)) error {
	prefix := persistence.SinkKey(agent, "", "")
	prefix = prefix[:len(prefix)-1] // without the length of the sink's name
	return store.Scan(prefix, func(key, value []byte) error {
		key = key[len(prefix):]
		length, n := binary.Uvarint(key)
		if n <= 0 || length > uint64(len(key)-n) {
			return errors.New("the store has a malformed sink key")
		}
		key = key[n:]
		if location, events := k.RowFile(string(key[length:]), value); events > 0 {
			fn(string(key[:length]), location, events)
		}
		return nil
	})
}

func (m *Member) uploader() (u private.Uploader, ok bool) {
	if w := m.watched.Load(); w != nil {
		u, ok = (*w).(private.Uploader)
	}
	return u, ok
}

// Unpublished counts the events of a topic channel that are committed, and whose objects
// or snapshots do not exist yet.
func (m *Member) Unpublished() int64 {
	if u, ok := m.uploader(); ok {
		return u.Unpublished()
	}
	return m.Counters.Tables.Unfinished.Load()
}

// CloseFiles has the sink close its open files now, so that they are uploaded.
func (m *Member) CloseFiles() {
	if u, ok := m.uploader(); ok {
		u.CloseFiles()
	}
}

// Drain lets the next Halt upload staged files until ctx ends.
func (r Ref) Drain(ctx context.Context) { r.spec.drain.Store(&ctx) }

func (s *Spec) draining() context.Context {
	if ctx := s.drain.Load(); ctx != nil {
		return *ctx
	}
	return nil
}

// announceStop gives the sinks the deadline of ctx, so that they can cut optional work short.
func (r Ref) announceStop(ctx context.Context) {
	deadline, bounded := ctx.Deadline()
	if !bounded || r.spec == nil {
		return
	}
	for _, m := range r.spec.Members {
		if w := m.watched.Load(); w != nil {
			if s, ok := (*w).(private.DeadlineWatcher); ok {
				s.StopBy(deadline)
			}
		}
	}
}
