package agentstore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// location is how the configuration of a store's owner relates to that of the starting agent.
type location int

const (
	otherFile location = iota
	sameConfig
	// goneFile may have been moved or renamed.
	goneFile
	// overridden has the same first files, with more or fewer after them.
	overridden
)

func locate(theirs, mine []string) location {
	n := min(len(theirs), len(mine))
	sameStart := n > 0 && slices.EqualFunc(theirs[:n], mine[:n], func(a, b string) bool {
		return anyRelease(a) == anyRelease(b) || sameFile(a, b)
	})
	switch {
	case sameStart && len(theirs) == len(mine):
		return sameConfig
	case len(theirs) == 0 || slices.ContainsFunc(theirs, isGone):
		return goneFile
	case sameStart:
		return overridden
	}
	return otherFile
}

func isGone(path string) bool {
	_, err := os.Stat(path)
	return filepath.IsAbs(path) && os.IsNotExist(err)
}

func sameFile(a, b string) bool {
	one, err := os.Stat(a)
	two, err2 := os.Stat(b)
	return err == nil && err2 == nil && os.SameFile(one, two)
}

// is reports whether o, which starts, is the agent that was recorded as stored.
func (o owner) is(stored owner, where location, running bool) bool {
	sameEndpoints := o.Sources.equal(stored.Sources) && o.Sinks.equal(stored.Sinks)
	// Two agents that both write to a logger have no destination in common.
	sameWork := sameEndpoints && len(o.Sources.IDs) > 0 && len(o.Sinks.IDs) > 0
	otherSources, otherSinks := o.Sources.variedFrom(stored.Sources), o.Sinks.variedFrom(stored.Sinks)
	switch {
	case where == sameConfig && running:
		return !otherSources && !otherSinks
	case where == sameConfig:
		// One side may change between runs, as with a pod's address or a date. The backlog must not stay behind.
		return !otherSources || !otherSinks
	case otherSources:
		return false
	case running:
		return sameWork && !o.Sources.allKafka() // the members of a consumer group divide the work
	case where == goneFile, where == overridden:
		sameText := o.Sources.Written == stored.Sources.Written && o.Sinks.Written == stored.Sinks.Written
		return sameText || o.Sources.overlap(stored.Sources)
	}
	return sameWork
}

// likeness ranks the stores for which is holds. Any two of sources, configuration and sinks
// outweigh the third.
func (o owner) likeness(stored owner, where location) (points int) {
	if where == sameConfig {
		points = 5
	}
	return points + 3*o.Sources.likeness(stored.Sources) + 2*o.Sinks.likeness(stored.Sinks)
}

func (e endpoints) likeness(other endpoints) int {
	switch {
	case e.equal(other):
		return 2
	case e.overlap(other):
		return 1
	}
	return 0
}

func (e endpoints) equal(other endpoints) bool { return slices.Equal(e.IDs, other.IDs) }

func (e endpoints) overlap(other endpoints) bool {
	return slices.ContainsFunc(e.IDs, func(id string) bool { return slices.Contains(other.IDs, id) })
}

// variedFrom reports whether a variable, and not only an edit, makes the endpoints differ.
func (e endpoints) variedFrom(other endpoints) bool {
	for name, value := range e.Variables {
		if was, ok := other.Variables[name]; ok && was != value {
			return !e.equal(other)
		}
	}
	return false
}

func (e endpoints) allKafka() bool {
	return !slices.ContainsFunc(e.IDs, func(id string) bool { return !strings.HasPrefix(id, "kafka:") })
}
