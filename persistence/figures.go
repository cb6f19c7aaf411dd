package persistence

import "time"

// Figures are the sizes of a store at one moment, in bytes of its volume.
type Figures struct {
	Free    int64 // what the volume has left
	Badger  BadgerStats
	Total   int64 // the size of the volume
	Packing PackingFigures
}

// PackingFigures describe the background work that packs small batches into runs.
type PackingFigures struct {
	SharedBytes int64 // in segments that partitions share, all of which waits for it
	WaitingLogs int
	Batches     int64 // written into runs since the store was opened
	// PacedSeconds is for how long, since then, some write was delayed because packing was behind.
	PacedSeconds float64
}

// Figures are read from the volume; a file that goes away meanwhile counts for
// nothing.
func (s *Store) Figures() (f Figures, err error) {
	f.Packing = PackingFigures{
		SharedBytes: s.dir.Shared.Segments.Bytes(), WaitingLogs: s.packer.Waiting(), Batches: s.packer.Packed(),
		PacedSeconds: time.Duration(s.queue.pacer.pacedFor.Load()).Seconds(),
	}
	if f.Total, f.Free, err = s.space.Measure(); err == nil {
		f.Badger, err = s.kv.Stats()
	}
	return f, err
}
