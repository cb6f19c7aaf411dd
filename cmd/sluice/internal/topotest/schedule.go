package topotest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/topologies"
)

// FaultStep is one fault with its time and its target.
type FaultStep struct {
	Pos   topologies.Pos
	At    time.Duration // from the start of the load
	Fault chaos.Fault
}

// FaultTargets are what the seed chooses from.
type FaultTargets struct {
	Nodes  []string
	Actors []string // paths of the components that the load passes through
	Sinks  []string // those of Actors that are sinks
}

// Schedule returns the steps for a load of the given duration, ordered by time.
func Schedule(faults []testfile.Fault, duration time.Duration, seed uint64, targets FaultTargets) ([]FaultStep, error) {
	var steps []FaultStep
	for i, f := range faults {
		// A stream for each entry: adding an entry leaves the earlier ones as they were.
		random := rand.NewPCG(seed, uint64(i))
		for _, at := range times(f, duration, random) {
			fault, err := aim(f.Spec, targets, random)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.Pos, err)
			}
			steps = append(steps, FaultStep{f.Pos, at, fault})
		}
	}
	slices.SortStableFunc(steps, func(a, b FaultStep) int { return cmp.Compare(a.At, b.At) })
	return steps, nil
}

// times delays each repetition by up to half of the pause between two, so they never overlap.
func times(f testfile.Fault, duration time.Duration, random *rand.PCG) []time.Duration {
	if f.Every == 0 {
		return []time.Duration{f.At}
	}
	jitterMillis := max(f.Every-time.Duration(f.Spec.For), 0).Milliseconds() / 2
	var all []time.Duration
	for at := f.At; at < duration; at += f.Every {
		all = append(all, at+time.Duration(below(int(jitterMillis)+1, random))*time.Millisecond)
	}
	return all
}

// aim fills in the target that the test left open.
func aim(f chaos.Fault, t FaultTargets, random *rand.PCG) (chaos.Fault, error) {
	switch {
	case f.Kind.TargetsActor():
		actors := t.Actors
		if f.Kind == chaos.FailSink {
			actors = t.Sinks
		}
		if f.Actor != "" {
			break
		}
		if len(actors) == 0 {
			return f, fmt.Errorf("the load passes through no component that %s could hit; name an actor", f.Kind)
		}
		f.Actor = actors[below(len(actors), random)]
	case f.Kind == chaos.Partition:
		if len(f.Groups) == 0 {
			f.Groups = [][]string{{t.Nodes[below(len(t.Nodes), random)]}}
		}
	case f.Kind == chaos.CorruptRecord: // the leader, unless the test names a node
	case len(f.Nodes) == 0:
		f.Nodes = []string{t.Nodes[below(len(t.Nodes), random)]}
	}
	return f, nil
}

// below uses the generator's raw output, which is the same in every Go release.
func below(n int, random *rand.PCG) int { return int(random.Uint64() % uint64(n)) }
