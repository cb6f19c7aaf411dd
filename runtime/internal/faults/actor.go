package faults

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/chaos"
)

// Actors injects faults into the actors of a tree on which EnableFaults was called.
type Actors struct {
	Tree *supervise.Tree
	// HasSink reports whether an agent on this node has the sink. The members of a sink
	// group are not in the tree.
	HasSink func(agent, sink string) bool
	// BeforeSuspend is called just before the actor at path stops answering.
	BeforeSuspend func(path string)
}

// Kill is the Injector of kill-actor.
func (a Actors) Kill(f chaos.Fault) (heal func(), err error) {
	if a.Tree.Faults().Paused(f.Actor) {
		if _, err := a.Tree.Get(f.Actor); err == nil {
			return nil, fmt.Errorf("%w: %s is paused and cannot be killed; end the pause with sluice chaos heal", ErrConflict, f.Actor)
		}
	}
	a.BeforeSuspend(f.Actor)
	heal, err = a.Tree.KeepDown(f.Actor, time.Now().Add(time.Duration(f.For)))
	return heal, targetError(f, err)
}

// Pause is the Injector of pause-actor.
func (a Actors) Pause(f chaos.Fault) (heal func(), err error) {
	a.BeforeSuspend(f.Actor)
	heal, err = a.Tree.Pause(f.Actor)
	return heal, targetError(f, err)
}

// FailSink is the Injector of fail-sink.
func (a Actors) FailSink(f chaos.Fault) (heal func(), err error) {
	path := strings.SplitN(f.Actor, "/", 4)
	if len(path) != 4 || path[0] != "agent" || path[2] != "sink" {
		return nil, fmt.Errorf("%w: %s is not a sink; name a sink or sink group as agent/AGENT/sink/NAME", ErrInvalid, f.Actor)
	}
	if _, err := a.Tree.Get(f.Actor); err != nil && !a.HasSink(path[1], path[3]) {
		return nil, targetError(f, err)
	}
	return a.Tree.Faults().FailSink(f.Actor, f.Percent/100), nil
}

func targetError(f chaos.Fault, err error) error {
	if errors.Is(err, supervise.ErrNoPart) {
		return fmt.Errorf("%w: %s", ErrNoTarget, f.Actor)
	}
	return err
}
