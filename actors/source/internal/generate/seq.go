// Package generate is the seq and stress sources, which make up their records.
package generate

import (
	"context"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// seqStream is the one stream of a seq source: its position is the next number.
const seqStream = "seq"

// generatedBatchMax bounds the records that seq and stress make at once.
const generatedBatchMax = 1 << 20

// seq counts: the body of each record is the next number, from 0. It goes on
// where it stopped; in Flume it begins at 0 again with every start.
type seq struct {
	stream    string // "" with Flume's defects: a number that comes again is a new one
	next, end uint64
	batch     int
	bounds    batching.Bounds
}

func NewSeq(settings topologies.Settings, env api.Env) (api.Source, error) {
	s := &seq{
		batch: min(max(1, settings.Int("batchSize")), generatedBatchMax),
		end:   uint64(settings.Int64("totalEvents")),
	}
	if err := settings.Err(); err != nil {
		return nil, err
	}
	if env.Compat {
		return s, nil
	}
	s.stream = seqStream
	s.next, s.bounds = batching.Resume(env.Checkpoints[seqStream])
	if s.next > 0 {
		env.Log.Info("resuming the sequence at its checkpoint (Flume would restart at 0)", "next", s.next)
	}
	return s, nil
}

func (s *seq) Run(ctx context.Context, out api.Out) error {
	for s.next < s.end {
		to := s.bounds.Limit(s.next, min(s.next+uint64(s.batch), s.end))
		batch := record.NewSlab(20 * int(to-s.next))
		batch.SetTime(time.Now().UnixMilli())
		for ; s.next < to; s.next++ {
			start := len(batch.Buffer())
			batch.Advance(len(strconv.AppendUint(batch.Tail(20)[:0], s.next, 10)))
			batch.Mark(start, len(batch.Buffer()))
		}
		if out.Emit(ctx, batch, api.Checkpoint{Stream: s.stream, Pos: s.next}) != nil {
			return nil
		}
	}
	return nil
}

func (s *seq) Settled(api.Checkpoint) {}
