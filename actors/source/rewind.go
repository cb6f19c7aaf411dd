package source

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/persistence"
)

// Rewind moves the positions of a source that does not run. channels are the state names of its
// required channels; the Spec needs no Channels and no Tree.
func (s *Spec) Rewind(ctx context.Context, channels []string, r rewind.Request) ([]rewind.Move, error) {
	write := s.Store.Do
	if r.DryRun {
		write = func(*persistence.Write) error { return nil }
	}
	agent, name := s.stateNames()
	have, err := loadCheckpointsWith(s.Store, write, agent, name, channels)
	if err != nil {
		return nil, err
	}
	src, err := s.Kinds.New(s.Settings, api.Env{
		Log: s.Log, Agent: s.Agent, Name: s.Name, StateName: name, Dir: s.Dir, Compat: s.Compat,
		Checkpoints: have.perStream(), Counters: &s.Counters, AllowExec: true, ValidateOnly: true,
	})
	if err != nil {
		return nil, err
	}
	planner, ok := src.(rewind.Planner)
	if !ok {
		return nil, s.cannotRewind()
	}
	plan, err := planner.PlanRewind(ctx, r)
	if err != nil {
		return nil, err
	}
	for _, pattern := range r.Only {
		if !slices.ContainsFunc(plan.Moves, func(m rewind.Move) bool { return rewind.Matches(pattern, m.Name) }) {
			return nil, fmt.Errorf("--only %q matches nothing that the source has read; --dry-run without --only lists the names", pattern)
		}
	}
	slices.SortStableFunc(plan.Moves, func(a, b rewind.Move) int { return strings.Compare(a.Name, b.Name) })
	if r.DryRun {
		return plan.Moves, nil
	}
	return plan.Moves, s.applyRewind(ctx, channels, plan)
}

func (s *Spec) applyRewind(ctx context.Context, channels []string, plan rewind.Plan) error {
	if plan.Prepare != nil {
		if err := plan.Prepare(ctx); err != nil {
			return err
		}
	}
	w := &splitWrite{write: s.Store.Do}
	for _, at := range plan.Checkpoints {
		for _, c := range channels {
			w.delete(s.key(c, keyLag+at.Stream))
			if at.Gone {
				w.delete(s.key(c, keyPut+at.Stream))
			} else {
				w.set(s.key(c, keyPut+at.Stream), encodeCheckpoint(api.Checkpoint{Pos: at.Pos, Data: at.Data}))
			}
		}
		w.boundary()
	}
	if err := w.flush(); err != nil {
		return fmt.Errorf("write the checkpoints: %w; some may have moved, so repeat the command", err)
	}
	return nil
}

func (s *Spec) cannotRewind() error {
	kind := s.Settings.Kind().Name
	next := "it keeps no copy of what it receives, so its clients have to send the events again"
	switch {
	case kind == "exec":
		next = "its command decides what is read; change that, or follow files with a TAILDIR source"
	case kind == "stress":
		next = "it begins again at every start"
	case s.Kinds[kind] == nil:
		next = "sluice does not know its positions; see the documentation of the plugin"
	}
	return fmt.Errorf("type %s cannot be rewound: %s", kind, next)
}
