package agent

import (
	"os"
	"path/filepath"
)

// scratchRoot, in the data directory, holds what sinks need only while they run.
const scratchRoot = "sink-scratch"

func (g *Agent) scratchDir() string { return filepath.Join(g.env.Dir, scratchRoot, g.StateName()) }

// RemoveScratch frees what the sinks of a killed process have left in a data directory. No agent may be running there.
func RemoveScratch(dir string) error { return os.RemoveAll(filepath.Join(dir, scratchRoot)) }
