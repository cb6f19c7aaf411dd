package agentstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/predecessor"
)

const choiceWaitMax = time.Minute

// inUse reports whether a process has reserved or opened the store. The reservation is tested
// first, since a test of the store's lock could fail an agent that is just taking it.
func inUse(store string) bool {
	return durable.Locked(store) || durable.Locked(filepath.Join(store, "lock"))
}

// lockAndScan lets agents that start at the same time choose their stores in turn.
func (s *search) lockAndScan(ctx context.Context) (err error) {
	dir := s.shared.Home()
	if !s.DryRun && os.MkdirAll(dir, 0o700) != nil && s.shared.Usable() { // a service user may have no home to write to
		dir = filepath.Dir(s.shared.First().Dir)
	}
	// If dir cannot be locked at all, the store's own lock still keeps a second process out.
	s.unlock, err = durable.AwaitLock(ctx, dir, choiceWaitMax)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("choose a store: another process has kept %s locked for %s; try again, or pass --data", dir, choiceWaitMax)
		return cmp.Or(ctx.Err(), err)
	}
	s.scan()
	return nil
}

// afterPredecessors is lockAndScan, after a wait for the stopping agents whose stores may become this one's.
func (s *search) afterPredecessors(ctx context.Context) error {
	err := s.lockAndScan(ctx)
	dirs := append(predecessors(s.stores), s.runningElsewhere()...)
	if err != nil || s.DryRun || len(dirs) == 0 {
		return err
	}
	s.unlock()
	if err := s.await(ctx, dirs); err != nil {
		return err
	}
	return s.lockAndScan(ctx)
}

// await returns when none of the stores belongs to a process that is stopping.
func (s *search) await(ctx context.Context, stores []string) error {
	return task.All(stores, len(stores), func(dir string) error {
		return predecessor.Await(ctx, dir, s.Drain, func(pid int, left time.Duration) {
			s.Log.Warn("waiting: the previous process is stopping", "store", dir, "pid", pid, "limit", left)
		})
	})
}
