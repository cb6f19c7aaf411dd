package persistence

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"

	"github.com/sluicehq/sluice/persistence/channelstate"
)

// AgentState is what a store holds of one agent. FORMAT.md describes the keys and values.
type AgentState struct {
	// Backlogs has, for each file channel, the events from its first undelivered one on.
	// After a crash, recovery may find more.
	Backlogs map[string]int64
	// LastEventMillis is the time of the newest batch that a file channel still holds, or 0.
	LastEventMillis int64
	// Sources and Sinks have each component's entries, without the names in their keys.
	Sources, Sinks map[string][]KV
	// FleetIdentity is set if the store is an edge host's.
	FleetIdentity []byte
}

// ReadAgentState reads a copy of the Badger in dir, and no events. It changes nothing and takes
// no lock, so it keeps no process from opening the store; it may fail if one does.
func ReadAgentState(dir, agent string, o Options) (_ *AgentState, err error) {
	in := newInspector(dir, o)
	defer in.dir.closeSegments()
	if err := in.dir.loadKeys(); err != nil {
		return nil, err
	}
	if err := in.dir.checkFormat(true); err != nil {
		return nil, err
	}
	w, err := in.dir.hearWitness(true)
	if err != nil {
		return nil, err
	}
	copied, err := os.MkdirTemp("", "sluice-state-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(copied)) }()
	if err := in.openCopy(in.dir.badgerDir(), copied, w); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, in.kv.close()) }()

	s := &AgentState{Backlogs: map[string]int64{}}
	if s.Sources, err = in.componentEntries(name([]byte{spaceSource}, agent), 2); err != nil {
		return nil, err
	}
	if s.Sinks, err = in.componentEntries(name([]byte{spaceSink}, agent), 1); err != nil {
		return nil, err
	}
	if s.FleetIdentity, _, err = in.kv.get(NodeKey("fleet-identity")); err != nil {
		return nil, err
	}
	return s, in.countBacklogs(agent, s)
}

// componentEntries groups the entries below prefix by the first of the names that follow it.
func (in *inspector) componentEntries(prefix []byte, names int) (map[string][]KV, error) {
	entries := map[string][]KV{}
	err := in.kv.scan(prefix, prefix, func(key, value []byte) error {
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
		entries[component] = append(entries[component], KV{Key: append([]byte(nil), rest...), Value: append([]byte(nil), value...)})
		return nil
	})
	return entries, err
}

func (in *inspector) countBacklogs(agent string, s *AgentState) error {
	if err := in.loader.loadLogs(); err != nil {
		return err
	}
	for _, l := range in.catalogue.sortedLogs() {
		channel, ok := strings.CutPrefix(l.name, "channel/"+agent+"/")
		if !ok {
			continue
		}
		first := l.Start()
		cursor, ok, err := in.kv.get(ChannelKey(agent, channel, "cursor"))
		if ok {
			first, _, err = channelstate.ParseCursor(cursor)
		}
		if err != nil {
			return err
		}
		s.Backlogs[channel] = max(0, int64(l.Next()-first))
		err = l.Entries(l.Next()-1, func(e Entry) bool {
			s.LastEventMillis = max(s.LastEventMillis, e.MaxTime)
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}
