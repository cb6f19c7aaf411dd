package persistence_test

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/persistence"
)

func TestLogsThatAreCreatedTogetherShareCommits(t *testing.T) {
	const logs = 300
	g, dir := newGate(), t.TempDir()
	s := open(t, dir, withFaults(g))
	before, release := s.Sequence(), g.block(persistence.OpCommit)
	var opened [2 * logs]*persistence.Log
	var done sync.WaitGroup
	for i := range opened {
		done.Go(func() {
			var err error
			if opened[i], err = s.OpenLog(fmt.Sprint(i%logs), persistence.LogOptions{Raft: true}); err != nil {
				t.Error(err)
			}
		})
		if i == 0 {
			<-g.held
		}
	}
	for s.CreationsForTest() < len(opened)-1 {
		runtime.Gosched()
	}
	release()
	done.Wait()
	if commits := s.Sequence() - before; commits > 10 {
		t.Errorf("%d commits for %d logs", commits, logs)
	}
	for i, l := range opened[:logs] {
		if l != opened[i+logs] || l.Name() != fmt.Sprint(i) {
			t.Errorf("log %d, opened twice, is not one log of that name", i)
		}
	}
	closeStore(t, s)
	s = open(t, dir)
	defer closeStore(t, s)
	if n := len(s.Logs()); n != logs {
		t.Errorf("%d logs after a restart, want %d", n, logs)
	}
}
