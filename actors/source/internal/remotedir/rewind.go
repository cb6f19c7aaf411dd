package remotedir

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// PlanRewind drops the checkpoints of files, and gives completed ones their names back.
func (s *source) PlanRewind(ctx context.Context, r rewind.Request) (plan rewind.Plan, err error) {
	if err := r.WholeFiles(); err != nil {
		return plan, err
	}
	if s.store, err = s.connect(); err != nil {
		return plan, err
	}
	defer s.store.Close()
	l, err := s.list(ctx)
	if err != nil {
		return plan, err
	}
	taken := map[string]bool{}
	for _, file := range l.wanted {
		taken[file.Path] = true
	}
	var renamed []string
	earlier := s.earlierStreams(l)
	for _, file := range append(l.wanted, l.completed...) {
		var completed bool
		file.Path, completed = strings.CutSuffix(file.Path, s.suffix)
		name, p := s.origin+file.Path, s.files[s.stream(file)]
		if streams := earlier[name]; len(streams) > 0 { // it has changed since it was read
			p = s.files[streams[0]]
		}
		if !r.Selects(name) || p == nil && !completed {
			continue
		}
		move := rewind.Between(name, file.Size, 0, "bytes")
		if !completed && !isEnd(p.at[len(p.at)-1]) { // the position may count records, or decompressed bytes
			move.From = "partly read"
			move.Amount = rewind.Unknown
		}
		if file.Modified.Before(r.Time) {
			move.To = move.From
			move.Amount = 0
			plan.Moves = append(plan.Moves, move)
			continue
		}
		if completed && taken[file.Path] {
			return plan, fmt.Errorf("both %s and %[1]s%s exist; rename one, or choose other files with --only", name, s.suffix)
		}
		if completed {
			renamed = append(renamed, file.Path)
		}
		plan.Moves = append(plan.Moves, move)
		plan.Checkpoints = append(plan.Checkpoints, rewind.Checkpoint{Stream: s.stream(file), Gone: true})
		for _, stream := range earlier[name] {
			plan.Checkpoints = append(plan.Checkpoints, rewind.Checkpoint{Stream: stream, Gone: true})
		}
	}
	plan.Prepare = func(ctx context.Context) error { return s.renameBack(ctx, renamed) }
	return plan, nil
}

func (s *source) renameBack(ctx context.Context, paths []string) error {
	store, err := s.connect()
	if err != nil {
		return err
	}
	defer store.Close()
	for _, path := range paths {
		if err := store.Rename(ctx, path+s.suffix, path); err != nil {
			return fmt.Errorf("rename %s: %w", s.origin+path+s.suffix, err)
		}
	}
	return nil
}
