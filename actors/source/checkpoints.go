package source

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence"
)

// A checkpoint is stored per (source, channel, stream) in two keys. One is
// written with the batches that the channel gets, the other behind them, for
// batches of which the channel got nothing: each key has one writer, so a late
// write can never take a checkpoint back. The further one counts.
const (
	keyPut      = "p/"
	keyLag      = "l/"
	keyAttached = "attached"
)

var errCheckpoint = errors.New("malformed checkpoint")

// encodeCheckpoint is the value stored for at: its position as an unsigned varint, then
// the data.
func encodeCheckpoint(at api.Checkpoint) []byte {
	b := make([]byte, 0, binary.MaxVarintLen64+len(at.Data))
	return append(binary.AppendUvarint(b, at.Pos), at.Data...)
}

func decodeCheckpoint(stream string, value []byte) (api.Checkpoint, error) {
	pos, n := binary.Uvarint(value)
	if n <= 0 {
		return api.Checkpoint{}, errCheckpoint
	}
	return api.Checkpoint{Stream: stream, Pos: pos, Data: slices.Clone(value[n:])}, nil
}

// stored is what the store knows of the checkpoints of one source: per channel
// and stream how far it is.
type stored map[string]map[string]api.Checkpoint

// loadCheckpoints reads the checkpoints of the source in each of channels, and
// notes which channels it has now. A channel that is new to the source begins
// where the others are; a stream that a channel never got begins at 0.
func loadCheckpoints(store *persistence.Store, agent, source string, channels []string) (stored, error) {
	return loadCheckpointsWith(store, store.Do, agent, source, channels)
}

// loadCheckpointsWith is loadCheckpoints with another way to write, for a dry run.
func loadCheckpointsWith(store *persistence.Store, write func(*persistence.Write) error, agent, source string, channels []string) (stored, error) {
	// What the run before has left to be written comes first, in its turn also where
	// there is no room.
	if err := write(new(persistence.Write)); err != nil && !errors.Is(err, persistence.ErrNoSpace) {
		return nil, fmt.Errorf("read the checkpoints of source %s: %w", source, err)
	}
	s, added := stored{}, []string{}
	attached := 0
	for _, c := range channels {
		streams := map[string]api.Checkpoint{}
		known := false
		err := store.Scan(persistence.CheckpointKey(agent, source, c, ""), func(key, value []byte) error {
			what := string(key[len(persistence.CheckpointKey(agent, source, c, "")):])
			if what == keyAttached {
				known = true
				return nil
			}
			stream, ok := strings.CutPrefix(what, keyPut)
			if !ok {
				if stream, ok = strings.CutPrefix(what, keyLag); !ok {
					return errCheckpoint
				}
			}
			at, err := decodeCheckpoint(stream, value)
			if have, ok := streams[stream]; err == nil && (!ok || at.Pos > have.Pos) {
				streams[stream] = at
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("read the checkpoints of source %s in channel %s: %w", source, c, err)
		}
		s[c] = streams
		if known {
			attached++
		} else {
			added = append(added, c)
		}
	}
	if len(added) == 0 {
		return s, nil
	}
	w := &splitWrite{write: write}
	if attached > 0 {
		for stream, at := range s.furthest(channels) {
			for _, c := range added {
				s[c][stream] = at
				w.set(persistence.CheckpointKey(agent, source, c, keyLag+stream), encodeCheckpoint(at))
				w.boundary()
			}
		}
	}
	// Last, so that a crash before this repeats the copy.
	for _, c := range added {
		w.set(persistence.CheckpointKey(agent, source, c, keyAttached), []byte{1})
	}
	return s, w.flush()
}

// level takes every channel back to the one that is furthest behind, on the disk
// too: for a selector that may send what is read again to another channel than
// before, which must not skip it.
func (s stored) level(store *persistence.Store, agent, source string) error {
	w := &splitWrite{write: store.Do}
	for stream, far := range s.furthest(slices.Collect(maps.Keys(s))) {
		low, same := far, true
		for _, streams := range s {
			at, ok := streams[stream]
			if !ok {
				at = api.Checkpoint{Stream: stream, Data: far.Data}
			}
			same = same && at.Pos == far.Pos
			if at.Pos < low.Pos {
				low = at
			}
		}
		if same {
			continue
		}
		for c, streams := range s {
			streams[stream] = low
			w.set(persistence.CheckpointKey(agent, source, c, keyPut+stream), encodeCheckpoint(low))
			w.delete(persistence.CheckpointKey(agent, source, c, keyLag+stream))
		}
		w.boundary()
	}
	if err := w.flush(); err != nil {
		return fmt.Errorf("write the checkpoints of source %s: %w", source, err)
	}
	return nil
}

// furthest is per stream the checkpoint of the channel that is furthest.
func (s stored) furthest(channels []string) map[string]api.Checkpoint {
	far := map[string]api.Checkpoint{}
	for _, c := range channels {
		for stream, at := range s[c] {
			if have, ok := far[stream]; !ok || at.Pos > have.Pos {
				far[stream] = at
			}
		}
	}
	return far
}

// perStream is what Env.Checkpoints holds: the positions that the channels
// have reached, each once, lowest first.
func (s stored) perStream() map[string][]api.Checkpoint {
	all := map[string][]api.Checkpoint{}
	for _, streams := range s {
		for stream := range streams {
			all[stream] = nil
		}
	}
	for stream := range all {
		var list []api.Checkpoint
		var data []byte
		for _, streams := range s {
			at, ok := streams[stream]
			if !ok {
				at = api.Checkpoint{Stream: stream}
			} else {
				data = at.Data
			}
			list = append(list, at)
		}
		slices.SortFunc(list, func(a, b api.Checkpoint) int { return cmp.Compare(a.Pos, b.Pos) })
		list = slices.CompactFunc(list, func(a, b api.Checkpoint) bool { return a.Pos == b.Pos })
		if list[0].Data == nil {
			list[0].Data = data
		}
		all[stream] = list
	}
	return all
}

// has says whether the channel has everything up to and with at.
func (s stored) has(channel string, at api.Checkpoint) bool {
	have, ok := s[channel][at.Stream]
	return ok && at.Stream != "" && at.Pos <= have.Pos
}
