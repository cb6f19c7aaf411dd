package config

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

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
