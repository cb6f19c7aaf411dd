package space

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/persistence/internal/health"
)

func TestRecordsAreNotRefusedBecauseOfACompaction(t *testing.T) {
	for spare := int64(mib); spare < 600*mib; spare += 7 * mib {
		g, free := gateOf(200 * mib)
		g.Health, *free = &health.State{}, g.min+spare
		passes := []*Scratch{{space: g}, {space: g}}
		for range spare / mib { // all that would fit without them
			if err := g.put(mib / 1024); err != nil {
				t.Fatalf("%d MiB above the reserve, %d borrowed: %v", spare/mib, g.scratch.used/mib, err)
			}
			*free -= mib
			for _, s := range passes {
				if *free < g.min/2-mib {
					t.Fatalf("%d MiB above the reserve: only %d are left", spare/mib, *free/mib)
				}
				if s.Take(2*mib) == nil {
					*free -= 2 * mib
					continue
				}
				*free += s.used
				s.Release()
			}
		}
		if err := g.put(1); !errors.Is(err, ErrNoSpace) {
			t.Fatalf("records that reach into the reserve: got %v", err)
		}
	}
}

func TestCompactionsDoNotCountOnTheSameSpace(t *testing.T) {
	g, free := gateOf(200 * mib)
	g.Health, *free = &health.State{}, 500*mib
	first, second := &Scratch{space: g}, &Scratch{space: g}
	if err := errors.Join(Reserve(first, 300*mib), first.Take(mib)); err != nil {
		t.Fatal(err)
	}
	if err := Reserve(second, 300*mib); !errors.Is(err, ErrNoSpace) {
		t.Errorf("beside the first: got %v", err)
	}
	first.Release()
	if err := Reserve(second, 300*mib); err != nil {
		t.Errorf("after the first: %v", err)
	}
}

func TestACompactionThatOverflowsTheDataDisksSparesTheReserve(t *testing.T) {
	g, free := gateOf(200 * mib)
	g.Health, *free = &health.State{}, 300*mib
	elsewhere := int64(1000 * mib)
	s := g.ScratchBeside(func() int64 { return elsewhere })
	if err := Reserve(s, 900*mib); err != nil {
		t.Fatal(err)
	}
	for elsewhere = 400 * mib; s.Take(mib) == nil && *free > 0; { // records have taken the rest
		if elsewhere > 0 {
			elsewhere -= mib
		} else {
			*free -= mib
		}
	}
	if elsewhere > 0 || *free < g.min/2 {
		t.Errorf("it has left %d MiB of the data disks, and %d of the main one", elsewhere/mib, *free/mib)
	}
}
