package space

import "time"

// Scratch is disk space that a compaction borrows, for its copy of a log or its spill file.
// Records are not refused because of it:
//
//   - Up to half of the reserve, borrowed space counts as a part of the reserve, like the reserve file.
//   - Borrowers that together hold more are refused well before records would be. They must then
//     delete their files, and call Release.
//
// Its methods are safe for concurrent use.
type Scratch struct {
	space *Gate
	// elsewhere is the room on other volumes, which the borrower fills before it reaches the reserve; nil: none.
	elsewhere func() int64
	scratchBytes
}

// scratchBytes is guarded by Gate.mu.
type scratchBytes struct {
	used     int64
	reserved int64 // and not used yet
}

// smallScratchShare is the part of the reserve that may be borrowed even from its second half.
// Offset commits may fill that, and only a compaction removes them.
const smallScratchShare = 16

// Scratch returns an empty claim on the volume.
func (g *Gate) Scratch() *Scratch { return &Scratch{space: g} }

// ScratchBeside is Scratch for a borrower that can also use the room that elsewhere returns.
func (g *Gate) ScratchBeside(elsewhere func() int64) *Scratch {
	return &Scratch{space: g, elsewhere: elsewhere}
}

// Fits returns ErrNoSpace unless so many more bytes fit beside what all borrowers have reserved.
func (s *Scratch) Fits(bytes int64) error {
	g := s.space
	g.mu.Lock()
	defer g.mu.Unlock()
	return s.allows(g.scratch.reserved + bytes)
}

// Reserve is Fits, and keeps the bytes from later compactions. Records may still take them.
func Reserve(s *Scratch, bytes int64) error {
	g := s.space
	g.mu.Lock()
	defer g.mu.Unlock()
	err := s.allows(g.scratch.reserved + bytes)
	if err == nil {
		s.add(0, bytes)
	}
	return err
}

// Take counts bytes that are about to be written, or returns ErrNoSpace. A borrower that does not
// write calls Take(0) several times a second, to learn when records need the space.
func (s *Scratch) Take(bytes int64) error {
	g := s.space
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.used+bytes == 0 {
		return nil
	}
	err := s.allows(bytes)
	if err == nil {
		g.handed += bytes
		s.add(bytes, -min(bytes, s.reserved))
	}
	return err
}

// Unreserve gives up what was reserved and not used.
func Unreserve(s *Scratch) {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	s.add(0, -s.reserved)
}

// Release empties the claim, after its space was freed.
func (s *Scratch) Release() {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	s.add(-s.used, -s.reserved)
	s.space.checked = time.Time{} // the next write measures again
}

func (s *Scratch) add(used, reserved int64) {
	for _, b := range []*scratchBytes{&s.scratchBytes, &s.space.scratch} {
		b.used += used
		b.reserved += reserved
	}
}

// allows refuses bytes that s cannot have besides those that all borrowers use; Gate.mu is held.
func (s *Scratch) allows(bytes int64) error {
	g := s.space
	if err := g.Health.Refusal(); err != nil {
		return err
	}
	if g.handed+bytes > spaceBytes || time.Since(g.checked) > spaceEvery {
		if err := g.read(); err != nil {
			return err
		}
	}
	need := bytes + g.scratchFloor(g.scratch.used+bytes)
	if g.free-g.handed < need && s.elsewhere != nil {
		need -= min(s.elsewhere(), bytes) // the index of the copy is on this volume in any case
	}
	if g.free-g.handed < need {
		return g.exhausted(need + g.handed)
	}
	return nil
}

// scratchFloor is what must stay free while so many bytes are borrowed.
func (g *Gate) scratchFloor(borrowed int64) int64 {
	switch {
	case borrowed <= g.min/smallScratchShare:
		return g.progressFloor()
	case borrowed <= g.min/2:
		return g.min / 2
	}
	return g.min/2 + max(g.min/4, spaceMargin) // records go on while the borrower deletes its files
}
