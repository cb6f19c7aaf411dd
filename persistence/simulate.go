package persistence

import "time"

// SimulateFullDisk makes the store see a volume that is full up to the middle of its reserve,
// or the real one again. Records are refused as on a full disk; nothing is written to fill it.
func (s *Store) SimulateFullDisk(full bool) {
	g := s.space
	g.mu.Lock()
	defer g.mu.Unlock()
	g.simulateFull, g.checked = full, time.Time{} // the next write measures again
}

// visible is how much of the volume's free bytes the store sees; g.mu is held. Half of the
// reserve is too little to write a ballast file, and enough to keep one.
func (g *space) visible(free int64) int64 {
	if g.simulateFull {
		return min(free, g.min/2)
	}
	return free
}

// withVisibleFree returns f with the free space that the store sees.
func (g *space) withVisibleFree(f Figures) Figures {
	g.mu.Lock()
	defer g.mu.Unlock()
	f.Free = g.visible(f.Free)
	return f
}
