package checkpoint

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

const format = 1

// Stamp identifies a checkpoint. It is its header, and the state topic has it first.
// The zero Stamp is none.
type Stamp struct {
	Format int `json:"v"`
	Writer
	// SeriesMs is when the channel began to read. Deleting its state topic begins a new series.
	SeriesMs int64 `json:"series"`
	// Seq grows within a series. Two copies of a cluster may reach the same, but not the same ID.
	Seq int64  `json:"seq"`
	ID  string `json:"id"`
	// Forked says that the series was begun because a clone of the cluster wrote to the lake.
	Forked bool `json:"forked,omitempty"`
}

// Writer is a channel in one generation of its cluster.
type Writer struct {
	Generation lineage.Generation `json:"generation"`
	StateTopic string             `json:"stateTopic"` // its id
}

// Parse reads a header.
func Parse(header string) (s Stamp, err error) {
	if header == "" {
		return s, nil
	}
	if json.Unmarshal([]byte(header), &s) != nil || s.None() {
		return s, errors.New("it is damaged; remove it to go on from the cluster's position")
	}
	if s.Format > format {
		return s, fmt.Errorf("it has format %d, from a newer sluice; upgrade this node", s.Format)
	}
	return s, nil
}

// Header is what Parse reads.
func (s Stamp) Header() string {
	text, _ := json.Marshal(s) // it always encodes
	return string(text)
}

// None reports whether s is no stamp.
func (s Stamp) None() bool { return s.ID == "" }

// Step is what a channel does about the lake's checkpoint.
type Step int

// The steps.
const (
	Continue Step = iota // from its own state
	Adopt                // the checkpoint's state
	Refuse               // to write
)

// Decide compares the stamp in the state topic with the lake's.
func (w Writer) Decide(own, lake Stamp) Step {
	switch {
	case lake.None():
		return Continue
	case lake.Generation.Began.After(w.Generation.Began):
		return Refuse
	case own.ID == lake.ID:
		return Continue
	case own.None() && lake.StateTopic != w.StateTopic && lake.Generation.ID == w.Generation.ID:
		return Continue // no restore has lost the state topic, so it was deleted to read again
	case own.Forked && own.SeriesMs != lake.SeriesMs && lake.Generation.ID == w.Generation.ID:
		return Continue // the clone still writes
	case cmp.Or(cmp.Compare(own.SeriesMs, lake.SeriesMs), cmp.Compare(own.Seq, lake.Seq)) > 0:
		return Continue
	}
	return Adopt
}

// Next returns the stamp of the next checkpoint, after Continue.
func (w Writer) Next(own, lake Stamp, id string, now time.Time) Stamp {
	next := Stamp{Format: format, Writer: w, SeriesMs: own.SeriesMs, Seq: own.Seq + 1, ID: id, Forked: own.Forked}
	switch {
	case own.None():
		next.SeriesMs = max(now.UnixMilli(), lake.SeriesMs+1)
	case own.SeriesMs == lake.SeriesMs && own.Seq == lake.Seq+1:
		next.Seq = own.Seq // attempts that never reached the lake must not outrank one that does
	}
	return next
}

// HasClone reports that the stamp which Decide would adopt is that of a clone, whose positions may
// count other records. stored is the last that this process has put into the lake: a state topic
// that still has it is no old snapshot.
func (w Writer) HasClone(own, lake, stored Stamp) bool {
	sameGeneration := lake.Generation.ID == w.Generation.ID && stored.Generation.ID == w.Generation.ID
	current := !stored.None() && own.SeriesMs == stored.SeriesMs && own.Seq >= stored.Seq
	return sameGeneration && current && w.Decide(own, lake) == Adopt
}

// Fork returns s in a series that the writer of lake does not share.
func (s Stamp) Fork(lake Stamp, now time.Time) Stamp {
	s.SeriesMs, s.Forked = max(now.UnixMilli(), lake.SeriesMs+1), true
	return s
}
