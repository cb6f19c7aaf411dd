package check

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"

	"github.com/sluicehq/sluice/persistence/channelstate"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/recovery"
)

// AgentState is what a store holds of one agent. FORMAT.md describes the keys and values.
type AgentState struct {
	// Backlogs has, for each file channel, the events from its first undelivered one on.
	// After a crash, recovery may find more.
	Backlogs map[string]int64
	// LastEventMillis is the time of the newest batch that a file channel still holds, or 0.
	LastEventMillis int64
	// Sources and Sinks have each component's entries, without the names in their keys.
	Sources, Sinks map[string][]layout.KV
	// FleetIdentity is set if the store is an edge host's.
	FleetIdentity []byte
}

// ReadAgentState implements persistence.ReadAgentState.
func ReadAgentState(ld *recovery.Loader, agent string) (_ *AgentState, err error) {
	in := &inspector{Loader: ld}
	defer in.Dir.CloseSegments()
	if err := in.Dir.LoadKeys(); err != nil {
		return nil, err
	}
	if err := in.Dir.CheckFormat(true); err != nil {
		return nil, err
	}
	w, err := durability.Load(in.Dir, true)
	if err != nil {
		return nil, err
	}
	copied, err := os.MkdirTemp("", "sluice-state-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(copied)) }()
	if err := in.openCopy(in.Dir.BadgerDir(), copied, w); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, in.KV.Close()) }()

	s := &AgentState{Backlogs: map[string]int64{}}
	if s.Sources, err = in.componentEntries(keys.AppendName([]byte{keys.SpaceSource}, agent), 2); err != nil {
		return nil, err
	}
	if s.Sinks, err = in.componentEntries(keys.AppendName([]byte{keys.SpaceSink}, agent), 1); err != nil {
		return nil, err
	}
	if s.FleetIdentity, _, err = in.KV.Get(keys.Node("fleet-identity")); err != nil {
		return nil, err
	}
	return s, in.countBacklogs(agent, s)
}

// componentEntries groups the entries below prefix by the first of the names that follow it.
func (in *inspector) componentEntries(prefix []byte, names int) (map[string][]layout.KV, error) {
	entries := map[string][]layout.KV{}
	err := in.KV.Scan(prefix, prefix, func(key, value []byte) error {
		var component string
		rest := key[len(prefix):]
		for i := range names {
			size, n := binary.Uvarint(rest)
			if n <= 0 || size > uint64(len(rest)-n) {
				return errors.New("malformed key of a component")
			}
			if i == 0 {
				component = string(rest[n:][:size])
			}
			rest = rest[n:][size:]
		}
		entries[component] = append(entries[component], layout.KV{Key: append([]byte(nil), rest...), Value: append([]byte(nil), value...)})
		return nil
	})
	return entries, err
}

func (in *inspector) countBacklogs(agent string, s *AgentState) error {
	if err := in.LoadLogs(); err != nil {
		return err
	}
	for _, l := range in.Catalogue.Indexes() {
		channel, ok := strings.CutPrefix(l.Name, "channel/"+agent+"/")
		if !ok {
			continue
		}
		first := l.Start()
		cursor, ok, err := in.KV.Get(keys.Channel(agent, channel, "cursor"))
		if ok {
			first, _, err = channelstate.ParseCursor(cursor)
		}
		if err != nil {
			return err
		}
		s.Backlogs[channel] = max(0, int64(l.Next()-first))
		err = l.Entries(l.Next()-1, func(e layout.Entry) bool {
			s.LastEventMillis = max(s.LastEventMillis, e.MaxTime)
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}
