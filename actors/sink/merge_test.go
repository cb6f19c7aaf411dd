package sink_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
)

// merger is a Durable sink whose Merge is the test's.
type merger struct {
	*reel
	merge func(ctx context.Context, column string, progress func(done, total int64)) (private.Merged, error)
}

func (m merger) Merge(ctx context.Context, column string, progress func(done, total int64)) (private.Merged, error) {
	return m.merge(ctx, column, progress)
}

func (s *stage) startMerge(r sink.Ref, column string) sink.TableMerge {
	s.t.Helper()
	if err := r.AwaitOpen(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	job, err := r.StartMerge(r.Members()[0], column)
	if err != nil {
		s.t.Fatal(err)
	}
	return job
}

func (s *stage) awaitMerge(r sink.Ref, job sink.TableMerge, reached func(sink.TableMerge) bool) sink.TableMerge {
	s.t.Helper()
	s.Until("the merge gets there", func() bool {
		job, _ = r.Members()[0].Merge(job.ID)
		return reached(job)
	})
	return job
}

func finished(job sink.TableMerge) bool { return !job.Finished.IsZero() }

func TestAMergeFollowsTheCommitAndHoldsBackLaterRecords(t *testing.T) {
	for _, kind := range []string{"file", "memory"} {
		onStage(t, func(t *testing.T, s *stage) {
			var committed atomic.Int64
			release := make(chan struct{})
			f := &tape{sync: func() error { <-time.After(time.Second); return nil }}
			s.make = func(env api.Env) (api.Sink, error) {
				return merger{f.open(env), func(_ context.Context, _ string, progress func(done, total int64)) (private.Merged, error) {
					committed.Store(env.Counters.EventDrainSuccess.Load())
					progress(1, 4)
					<-release
					return private.Merged{Files: 2, Values: 3}, nil
				}}, nil
			}
			c := s.channel(kind)
			r := s.start(c, "default", nil, "k1")
			s.fill(c, 0, 25)
			s.Until("all is delivered", func() bool { return len(f.all()) == 25 })
			job := s.awaitMerge(r, s.startMerge(r, "amount"), func(job sink.TableMerge) bool { return job.Bytes == 4 })
			if job.State != sink.MergeRunning || job.BytesDone != 1 || committed.Load() != 25 {
				t.Errorf("behind a %s channel the merge is %+v, and began with %d of 25 records committed", kind, job, committed.Load())
			}
			if again := s.startMerge(r, "amount"); again.ID != job.ID {
				t.Errorf("a second request began %+v", again)
			}
			if _, err := r.StartMerge(r.Members()[0], "zip"); err == nil || !strings.Contains(err.Error(), "amount") {
				t.Errorf("a request for another column gets %v", err)
			}
			s.fill(c, 25, 5)
			if <-time.After(time.Hour); len(f.all()) != 25 {
				t.Errorf("%d records were delivered by the middle of the merge", len(f.all()))
			}
			close(release)
			if job = s.awaitMerge(r, job, finished); job.State != sink.MergeDone || job.Files != 2 || job.Values != 3 {
				t.Errorf("the merge ends as %+v", job)
			}
			s.empty(c)
			s.halt(r)
		})
	}
}

func TestAFailedMergeLeavesTheSinkRunningAndAHaltEndsOne(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		f := &tape{}
		s.make = func(env api.Env) (api.Sink, error) {
			return merger{f.open(env), func(ctx context.Context, column string, _ func(done, total int64)) (private.Merged, error) {
				if column == "slow" {
					<-ctx.Done()
				}
				return private.Merged{}, errors.New("it is too large")
			}}, nil
		}
		c := s.channel("file")
		r := s.start(c, "default", nil, "k1")
		if job := s.awaitMerge(r, s.startMerge(r, "large"), finished); job.State != sink.MergeFailed || job.Error != "it is too large" {
			t.Errorf("the merge ends as %+v", job)
		}
		s.fill(c, 0, 10)
		s.empty(c)
		job := s.awaitMerge(r, s.startMerge(r, "slow"), func(job sink.TableMerge) bool { return job.State == sink.MergeRunning })
		s.halt(r)
		if job = s.awaitMerge(r, job, finished); !strings.Contains(job.Error, "the sink stopped") || f.made != 1 {
			t.Errorf("after a halt the merge is %+v, and the sink was made %d times", job, f.made)
		}
		if _, err := r.StartMerge(r.Members()[0], "amount"); err == nil || !strings.Contains(err.Error(), "not running") {
			t.Errorf("a halted sink answers %v", err)
		}
	})
}

func TestASinkWithoutATableRefusesAMerge(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.make = func(env api.Env) (api.Sink, error) { return new(tape).open(env), nil }
		r := s.start(s.channel("memory"), "default", nil, "k1")
		if job := s.awaitMerge(r, s.startMerge(r, "amount"), finished); job.Error != private.ErrNoTable.Error() {
			t.Errorf("the merge ends as %+v", job)
		}
		s.halt(r)
	})
}
