package supervise

import (
	"slices"
	"strings"
)

// Failing lists the parts below path that wait for a restart or get none, by path and
// without their meters. Unlike Parts it is cheap in a tree of thousands.
func (t *Tree) Failing(path string) (list []Part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	below := path + "/"
	for id, p := range t.parts {
		if (p.State == Backoff || p.State == Failed) && (id == path || strings.HasPrefix(id, below)) {
			list = append(list, p.Part)
		}
	}
	slices.SortFunc(list, func(a, b Part) int { return strings.Compare(a.Path, b.Path) })
	return list
}

// Unhealthy is an actor that does not do its work.
type Unhealthy struct {
	Path string
	// Down is false for one that runs now, but keeps failing.
	Down bool
	Why  string
}

// Unhealthy is Check for the actors at and below path, without stalled work.
func (t *Tree) Unhealthy(path string) (list []Unhealthy) {
	for _, p := range t.Check() {
		if p.Cause != Stalled && p.Under(path) {
			list = append(list, Unhealthy{p.Path, p.Cause == Down, p.Why})
		}
	}
	return list
}
