package load

import (
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/topologies/flume"
)

// mappings finds the mapping files that lie beside configuration files. It holds the paths
// that are read already: a mapping that was read twice would run its interceptors twice.
type mappings map[string]bool

func newMappings(named []string) mappings {
	m := mappings{}
	for _, path := range named {
		m[filepath.Clean(path)] = true
	}
	return m
}

// insert adds after each of names its mapping file, if there is one. A dangling link counts,
// so that reading it fails.
func (m mappings) insert(names []string) []string {
	var out []string
	for _, name := range names {
		out = append(out, name)
		mapping := name + flume.MappingSuffix
		if _, err := os.Lstat(mapping); err == nil && !IsYAML(name) && !m[filepath.Clean(mapping)] {
			out, m[filepath.Clean(mapping)] = append(out, mapping), true
		}
	}
	return out
}
