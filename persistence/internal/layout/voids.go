package layout

import (
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

type Span struct{ First, Next record.Offset }

// Voids are the ranges in which no records lie: lost in a repair, or skipped after
// a crash or a restore. They ascend.
type Voids []Void

type Void struct {
	Span
	Why string
}

// LostInRepair is the Why of a void that once had records, or must count as if it had.
const LostInRepair = "permanently lost; accepted in a repair"

// SkippedByRepair is the Why of the void with which a repair ends a log.
const SkippedByRepair = "skipped by a repair"

// Lost reports that v once had records.
func (v Void) Lost() bool { return v.Why == LostInRepair }

// Past is the first offset from at on that lies in no void.
func (v Voids) Past(at record.Offset) record.Offset {
	for _, s := range v {
		if s.First <= at && at < s.Next {
			at = s.Next
		}
	}
	return at
}

// VoidOf is what is kept of a range in which no records lie.
func VoidOf(gid uint32, s Span, why string) KV {
	return KV{keys.Void(gid, s.First), append(keys.AppendOffset(nil, s.Next), why...)}
}

func FrameSpan(f *segment.Frame) Span { return Span{f.Base, f.Base + record.Offset(f.Count)} }
