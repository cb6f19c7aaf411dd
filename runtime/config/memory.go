package config

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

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

// detectMemoryLimit returns the lowest of the machine's memory and the limits of the
// process's cgroup (v1 or v2) and its ancestors, in bytes; 0 if none can be read.
// root is the root of the file system.
func detectMemoryLimit(root fs.FS) int64 {
	limit := machineMemory(root)
	for _, line := range fileLines(root, "proc/self/cgroup") {
		// hierarchy:controllers:path
		fields := strings.SplitN(line, ":", 3)
		switch {
		case len(fields) < 3:
		case fields[0] == "0" && fields[1] == "":
			limit = min(limit, cgroupLimit(root, "cgroup2", fields[2], "memory.max", "memory.high"))
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			limit = min(limit, cgroupLimit(root, "cgroup", fields[2], "memory.limit_in_bytes"))
		}
	}
	if limit >= unlimited {
		return 0
	}
	return limit
}

// unlimited is below the value that cgroup v1 shows for no limit.
const unlimited = math.MaxInt64 / 2

func fileLines(root fs.FS, name string) []string {
	content, _ := fs.ReadFile(root, name) // a missing file sets no limit
	return strings.Split(string(content), "\n")
}

func machineMemory(root fs.FS) int64 {
	for _, line := range fileLines(root, "proc/meminfo") {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "MemTotal:" {
			if kib, err := strconv.ParseInt(f[1], 10, 64); err == nil {
				return kib << 10
			}
		}
	}
	return unlimited
}

// cgroupLimit returns the lowest limit in files, from group up to its mount point.
func cgroupLimit(root fs.FS, fsType, group string, files ...string) int64 {
	limit := int64(unlimited)
	for _, line := range fileLines(root, "proc/self/mountinfo") {
		// id parent device root mount-point ... - type source options
		mount, kind, _ := strings.Cut(line, " - ")
		fields := strings.Fields(mount)
		if len(fields) < 5 || !strings.HasPrefix(kind, fsType+" ") {
			continue
		}
		// A container may see only its own part of the hierarchy.
		below, _ := strings.CutPrefix(group, fields[3])
		for dir := path.Clean("/" + below); ; dir = path.Dir(dir) {
			for _, file := range files {
				value := fileLines(root, path.Join(fields[4], dir, file)[1:])[0]
				if n, err := strconv.ParseInt(value, 10, 64); err == nil && n > 0 {
					limit = min(limit, n)
				}
			}
			if dir == "/" {
				break
			}
		}
	}
	return limit
}
