// Package journald is the journald source: an event for each entry of the systemd journal.
//
// It runs journalctl and reads its export format. journalctl gets no filter, for three reasons: it
// expands a pattern of units only once, at its start; the cursor must also pass the entries that are
// left out, or that of a quiet unit would be vacuumed away; and only the unfiltered sequence numbers
// show that entries were skipped. Start with reader.go.
package journald

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/wait"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/topologies"
)

// retry is the wait before journalctl runs again after a failure.
var retry = backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// The subjects of the source's problems.
const (
	problemRead     = "read"
	problemGap      = "gap"
	problemMachines = "machines"
)

type source struct {
	api.Problems
	api.Readiness
	env api.Env

	journal   journal
	filter    filter
	fields    *fieldSet
	skipToEnd bool
	batchSize int

	backlog backlog
}

// New checks the settings of a journald source.
func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	s := &source{
		env:       env,
		journal:   journal{log: env.Log},
		filter:    newFilter(settings),
		fields:    newFieldSet(settings),
		skipToEnd: settings.Bool("skipToEnd"),
		batchSize: settings.Int("batchSize"),
	}
	if settings.String("directory") != "" {
		dir, err := filepath.Abs(settings.Path("directory"))
		if err != nil {
			settings.Fail("directory", err.Error())
		}
		s.journal.dir = dir
	}
	s.journal.boot = currentBoot()
	s.journal.byBoot = s.journal.dir == "" && s.journal.boot != id{}
	s.backlog.boot = s.journal.boot
	return s, settings.Err()
}

// Settled has nothing to do: the checkpoint is all the state.
func (s *source) Settled(api.Checkpoint) {}

// Run reads until ctx ends. It reports a failure as a problem, and continues after the last entry read.
func (s *source) Run(ctx context.Context, out api.Out) error {
	at, err := restorePosition(s.env.Checkpoints[stream], s.journal.dir)
	if err != nil {
		return fmt.Errorf("read the saved cursor: %w", err)
	}
	r := &reader{source: s, began: time.Now(), batch: batcher{out: out, at: at, backlog: &s.backlog, size: batching.Fit(out, s.batchSize)}}
	defer r.batch.discard()
	defer s.Report(problemGap, nil) // a problem that outlasts Run would mark the source as failed
	defer s.Report(problemMachines, nil)
	defer wait.Background(ctx, s.watchBacklog)()
	var logged string
	for failures := 0; ; failures++ {
		began := time.Now()
		err := r.read(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if time.Since(began) > retry.Max {
			failures, logged = 0, ""
		}
		r.setFailure(err)
		s.SetReady()
		if err.Error() != logged {
			logged = err.Error()
			s.env.Log.Error("cannot read the journal; retrying", "err", err)
		}
		if r.batch.flush(ctx) != nil || !backoff.Sleep(ctx, retry.Delay(failures)) {
			return nil
		}
	}
}
