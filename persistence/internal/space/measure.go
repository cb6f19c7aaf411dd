package space

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// Statfs is the size of the volume of dir, and what unprivileged users may still write to it.
func Statfs(dir string) (size, free int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	size, free = volumeBytes(&st)
	return size, free, nil
}

func volumeBytes(st *unix.Statfs_t) (size, free int64) {
	unit := blockUnit(st)
	return int64(st.Blocks) * unit, int64(st.Bavail) * unit
}

// SimulateFull implements Store.SimulateFullDisk.
func (g *Gate) SimulateFull(full bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.simulateFull, g.checked = full, time.Time{} // the next write measures again
}

// visible is how much of the volume's free bytes the store sees; g.mu is held. Half of the
// reserve is too little to write a reserve file, and enough to keep one.
func (g *Gate) visible(free int64) int64 {
	if g.simulateFull {
		return min(free, g.min/2)
	}
	return free
}

// Measure returns the size of the volume, and the free space that the store sees.
func (g *Gate) Measure() (size, free int64, err error) {
	size, free, err = Statfs(g.Dir)
	g.mu.Lock()
	defer g.mu.Unlock()
	return size, g.visible(free), err
}
