package storeplace

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// OfAnyAgent lists the directories that the shared places would be under other agents' names.
func (s Shared) OfAnyAgent() (dirs []string) {
	for _, p := range s.all.shared {
		parent, name := filepath.Split(p.dir)
		prefix := strings.TrimSuffix(name, s.all.agent.Name)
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
