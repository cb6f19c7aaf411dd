package agentstore

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// location is how the configuration of a store's owner relates to that of the starting agent.
type location int

const (
	otherFile location = iota
	sameConfig
	// goneFile may have been moved or renamed, or was made for one run.
	goneFile
	// overridden has the same first files, with more or fewer after them.
	overridden
)

var mktempFile = regexp.MustCompile(`/tmp\.[[:alnum:]]{10}(\.\w+)?$`)

func locate(theirs, mine []string) location {
	n := min(len(theirs), len(mine))
	sameStart := n > 0 && slices.EqualFunc(theirs[:n], mine[:n], func(a, b string) bool {
		return anyRelease(a) == anyRelease(b) || sameFile(a, b)
	})
	switch {
	case sameStart && len(theirs) == len(mine):
		return sameConfig
	case isGenerated(theirs), slices.ContainsFunc(theirs, isGone):
		return goneFile
	case sameStart:
		return overridden
	}
	return otherFile
}

// isGenerated reports whether a configuration has no lasting path.
func isGenerated(config []string) bool {
	return len(config) == 0 || slices.ContainsFunc(config, mktempFile.MatchString)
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

// isStopped reports whether o, which starts, is the stopped agent that was recorded as stored.
func (o owner) isStopped(stored owner, where location) bool {
	sameSources, sameSinks := o.Sources.equal(stored.Sources), o.Sinks.equal(stored.Sinks)
	otherSources := !sameSources && o.Sources.variedFrom(stored.Sources)
	otherSinks := !sameSinks && o.Sinks.variedFrom(stored.Sinks)
	switch {
	case sameSources && sameSinks:
		return true
	case where == sameConfig:
		// One side may change between runs, as with a pod's address. The backlog must not stay behind.
		return !otherSources || !otherSinks
	case sameSinks && isGenerated(o.Config) && isGenerated(stored.Config):
		return true // likewise
	case where == otherFile, otherSources:
		return false
	}
	return o.sameText(stored) || o.Sources.overlap(stored.Sources)
}

// isRunning reports whether o, which starts, runs already as stored.
func (o owner) isRunning(stored owner, where location) bool {
	if where == sameConfig {
		return !o.Sources.variedFrom(stored.Sources) && !o.Sinks.variedFrom(stored.Sinks)
	}
	// Agents that write to a logger have no destination in common, and the members of a consumer group divide the work.
	duplicates := len(o.Sinks.IDs) > 0 && slices.ContainsFunc(o.Sources.IDs, func(id string) bool { return !strings.HasPrefix(id, "kafka:") })
	return duplicates && o.sameText(stored) && o.Sources.equal(stored.Sources) && o.Sinks.equal(stored.Sinks)
}

func (o owner) sameText(stored owner) bool {
	return o.Sources.Written == stored.Sources.Written && o.Sinks.Written == stored.Sinks.Written
}

// likeness ranks the stores that may be o's. Any two of sources, configuration and sinks
// outweigh the third.
func (o owner) likeness(stored owner, where location) (points int) {
	if where == sameConfig {
		points = 7
	}
	return points + 3*o.Sources.likeness(stored.Sources) + 2*o.Sinks.likeness(stored.Sinks)
}

func (e endpoints) likeness(other endpoints) int {
	switch {
	case e.equal(other) && e.Written == other.Written:
		return 3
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
			return e.Written != other.Written
		}
	}
	return false
}
