package disks

import (
	"errors"
	"fmt"
	"slices"
)

// matched is a listed directory with its entry in the registry, if it is known.
type matched struct {
	entry
	known bool
	err   error // why it is offline
}

var errNotMounted = errors.New("it is empty or not mounted; mount it, or if it is a new disk, run sluice disk replace")

// match decides which disk each directory is. A marker counts wherever it is found, so mount points
// may change. While a disk is not found, no empty directory at a known path is taken for a new disk.
func match(r registry, found []finding) (listed []matched, unlisted []entry) {
	listed, unlisted = make([]matched, len(found)), slices.Clone(r.Disks)
	claim := func(m *matched, is func(entry) bool) {
		if i := slices.IndexFunc(unlisted, is); i >= 0 && !m.known {
			unlisted[i].Path = m.Path
			m.entry, m.known = unlisted[i], true
			unlisted = slices.Delete(unlisted, i, i+1)
		}
	}
	for i, f := range found {
		m := &listed[i]
		m.Path, m.err = f.path, r.check(f)
		same := func(e entry) bool { return e.Number == f.marker.Number }
		if m.err == nil && slices.ContainsFunc(r.Disks, same) {
			if claim(m, same); !m.known {
				m.err = errors.New("another listed directory is the same disk, or a copy of it")
			}
			m.Stamps = stamps{f.marker.Stamp}
		}
	}
	for _, anyPath := range []bool{false, true} {
		for i := range listed {
			m := &listed[i]
			here := func(e entry) bool { return e.Path == m.Path }
			if m.known || !slices.ContainsFunc(r.Disks, here) {
				continue
			}
			if claim(m, func(e entry) bool { return anyPath || here(e) }); m.known && m.err == nil {
				m.err = errNotMounted
			}
		}
	}
	return listed, unlisted
}

// check returns why the store cannot use what was found.
func (r registry) check(f finding) error {
	m := f.marker
	e, known := r.find(m.Number)
	switch {
	case f.err != nil:
		return f.err
	case m.Registry != "" && m.Registry != r.ID:
		return fmt.Errorf("it belongs to another store, which was in %s, and may have the only copy of its records; mount the right disk, or empty this one if that store is gone for good", m.Main)
	case !known && f.hasSegments:
		return fmt.Errorf("it has segments, but no %s that this node knows; if it is a copy, finish that, or else empty it to use it as a new disk", markerName)
	case known && !slices.Contains(e.Stamps, m.Stamp):
		return errors.New("it is not the disk that the node last wrote to, but an old copy; mount that disk")
	}
	return nil
}
