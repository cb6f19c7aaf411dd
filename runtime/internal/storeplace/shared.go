package storeplace

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
)

// Shared are the places that only an agent's name selects, so that all agents of that name
// have them in common: beside position files, and in the home directory. The first store there
// has the plain name. Further ones, and pointers, have a tag after it.
type Shared struct{ all *Places }

// tagForm is strict, so that an operator's copy such as a1.bak is not taken for a store.
var tagForm = regexp.MustCompile(`^\.[\w-]*@[0-9a-f]{8}$`)

// Split separates the places that checkpointDirs and dataDirs name from the shared ones. own is
// nil if there are none.
func (p *Places) Split() (own *Places, shared Shared) {
	shared = Shared{p}
	if len(p.own) == 0 {
		return nil, shared
	}
	rest := *p
	rest.shared = nil
	rest.pointers = slices.DeleteFunc(slices.Clone(p.pointers), shared.isPointer)
	return &rest, shared
}

// Home is sluice's directory in the user's home.
func (s Shared) Home() string { return filepath.Join(s.all.home, ".flume", "sluice") }

func (s Shared) pointer() string        { return filepath.Join(s.Home(), "sluice."+s.all.agent.Name) }
func (s Shared) isPointer(p Entry) bool { return p.Dir == s.pointer() }

// wantsPointer reports whether the agent has a lasting channel without a checkpointDir.
func (s Shared) wantsPointer() bool { return slices.ContainsFunc(s.all.pointers, s.isPointer) }

// Usable reports whether the agent's store may be in a shared place.
func (s Shared) Usable() bool { return len(s.all.shared) > 0 }

// Entries lists the directories in shared places, and those that pointers there lead to: each
// once, in the order in which Find prefers them.
func (s Shared) Entries() []Entry {
	var all []Entry
	if s.wantsPointer() || !s.Usable() {
		all, _ = stores([]Entry{{Dir: s.pointer()}}) // Missing reports the error
	}
	for _, p := range s.all.shared {
		all = append(append(all, p), p.tagged()...)
	}
	targets, _ := stores(Entry{Dir: s.pointer()}.tagged())
	return directories(append(all, targets...))
}

// OfAnyAgent lists the directories that the places with the agent's name would be under other agents' names.
func (s Shared) OfAnyAgent() (dirs []string) {
	var all []Entry
	for _, p := range slices.Concat(s.all.shared, s.all.own) {
		if prefix, named := strings.CutSuffix(p.Dir, s.all.agent.Name); named {
			all = append(all, withPrefix(prefix, "")...)
		}
	}
	for _, p := range directories(all) {
		dirs = append(dirs, p.Dir)
	}
	return dirs
}

// tagged lists what has the name of c and a tag.
func (c Entry) tagged() []Entry {
	return slices.DeleteFunc(withPrefix(c.Dir, c.Why), func(p Entry) bool { return !tagForm.MatchString(p.Dir[len(c.Dir):]) })
}

// Missing returns an error if a pointer or link that has this tag, or none, leads to no store.
func (s Shared) Missing(tag string) error {
	places := slices.Clone(s.all.shared)
	if s.wantsPointer() {
		places = append(places, Entry{Dir: s.pointer()}, Entry{Dir: s.pointer() + tag})
	}
	_, err := stores(places)
	return err
}

// First is the place of the first store. It needs Usable.
func (s Shared) First() Entry {
	i := max(0, slices.IndexFunc(s.all.shared, func(p Entry) bool { return s.all.emptiedAround(p.Dir) == "" }))
	return s.all.shared[i]
}

// Link leaves one pointer to store in the home directory, if the agent has a lasting channel
// without a checkpointDir. A tag is a dot, a word, an @ and 8 hex digits.
func (s Shared) Link(store, tag string) error {
	if !s.wantsPointer() || durable.SameFile(storedir.Follow(s.pointer()), store) {
		return nil
	}
	err := s.Point(store, tag)
	if err != nil || !durable.SameFile(storedir.Follow(s.pointer()+tag), store) {
		return err
	}
	for _, other := range (Entry{Dir: s.pointer()}).tagged() {
		if other.Dir != s.pointer()+tag && !isDir(other.Dir) && durable.SameFile(storedir.Follow(other.Dir), store) {
			err = errors.Join(err, os.Remove(other.Dir))
		}
	}
	return err
}

// Point makes store one of the Entries, wherever it lies. The tag is as for Link.
func (s Shared) Point(store, tag string) error { return point(s.pointer()+tag, store) }
