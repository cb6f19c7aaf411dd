package config

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"

	"github.com/dustin/go-humanize"
)

// Memory is how much memory a node may use, in bytes. Zero is the default.
type Memory struct {
	Limit  int64 // the whole process
	Budget int64 // what clients make it allocate
}

const (
	memoryLimitMin      = 64 << 20
	memoryBudgetMin     = 16 << 20
	memoryBudgetDefault = 512 << 20 // at most
)

// WithDefaults fills in Limit from the cgroup or the machine (it stays 0 where
// neither can be read), and Budget as a quarter of Limit, or of Go's memory limit
// if that is lower, between 16 and 512 MiB.
func (m Memory) WithDefaults() Memory {
	if m.Limit == 0 {
		m.Limit = detectMemoryLimit(os.DirFS("/"))
	}
	if m.Budget == 0 {
		usable := debug.SetMemoryLimit(-1) // only reads it
		if m.Limit > 0 {
			usable = min(usable, m.Limit)
		}
		m.Budget = min(max(usable/4, memoryBudgetMin), memoryBudgetDefault)
	}
	return m
}

func memoryLimit(n *Node, text string) (err error) {
	n.Memory.Limit, err = memorySize(text, memoryLimitMin)
	return err
}

// memoryBudget is set after memoryLimit.
func memoryBudget(n *Node, text string) (err error) {
	if n.Memory.Budget, err = memorySize(text, memoryBudgetMin); err != nil || n.Memory.Budget == 0 {
		return err
	}
	if limit := n.Memory.WithDefaults().Limit; limit > 0 && n.Memory.Budget > limit/2 {
		return fmt.Errorf("%s is more than half of the node's %s: lower it, or raise memory-limit", text, humanize.IBytes(uint64(limit)))
	}
	return nil
}

func memorySize(text string, least uint64) (int64, error) {
	n, err := humanize.ParseBytes(text)
	switch {
	case err != nil || n > math.MaxInt64:
		return 0, fmt.Errorf("%q is not a size such as 512MiB or 2GiB", text)
	case n != 0 && n < least:
		return 0, fmt.Errorf("%s is too little: want at least %s, or 0 for the default", text, humanize.IBytes(least))
	}
	return int64(n), nil
}
