package storeplace

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// OfAnyAgent lists the directories that the places with the agent's name would be under other agents' names.
func (s Shared) OfAnyAgent() (dirs []string) {
	for _, p := range slices.Concat(s.all.shared, s.all.own) {
		parent, name := filepath.Split(p.dir)
		prefix, named := strings.CutSuffix(name, s.all.agent.Name)
		if !named {
			continue
		}
		entries, _ := os.ReadDir(parent) // a missing directory has none
		for _, e := range entries {
			dir := Follow(filepath.Join(parent, e.Name()))
			known := slices.ContainsFunc(dirs, func(other string) bool { return same(other, dir) })
			if strings.HasPrefix(e.Name(), prefix) && isDir(dir) && !known {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// Point makes store one of the Entries, wherever it lies. The tag is as for Link.
func (s Shared) Point(store, tag string) error { return point(s.pointer()+tag, store) }
