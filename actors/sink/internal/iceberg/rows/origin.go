package rows

import (
	"encoding/binary"
	"encoding/json"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Origin is how a value has come into its row: the changes of the key that have carried it, the
// latest first, and then the change that has set it.
type Origin []Step

// Step is one change of an Origin.
type Step struct {
	// Order has only the place in the database's log for a change of the key.
	Order
	// From is the hash of the old key for a change of the key, and else zero.
	From [16]byte
}

// IsMove reports whether s is a change of the key.
func (s Step) IsMove() bool { return s.From != [16]byte{} }

// Origins returns those of a row's cells, by field id.
func (l *Layout) Origins(row []byte) map[int]Origin {
	return ParseOrigins(l.filledText(row))
}

// filledText returns a row's value of FilledColumn, or nil.
func (l *Layout) filledText(row []byte) []byte {
	v := fieldByID(datum.Value{Type: l.row, Data: row}, l.filledID)
	if v.IsNull() {
		return nil
	}
	return v.Content()
}

// ParseOrigins reads a value of FilledColumn, which persistence/FORMAT.md describes.
// What another engine has made of it counts as none.
func ParseOrigins(text []byte) map[int]Origin {
	origins := map[int]Origin{}
	var stored map[int][][]int64
	if len(text) == 0 || json.Unmarshal(text, &stored) != nil {
		return origins
	}
	for id, steps := range stored {
		for _, n := range steps {
			switch len(n) {
			case 5:
				origins[id] = append(origins[id], Step{Order: Order{int32(n[0]), n[1], n[2], n[3], n[4]}})
			case 4:
				move := Step{Order: Order{SourceMs: n[2], SourcePosition: n[3]}}
				binary.BigEndian.PutUint64(move.From[:], uint64(n[0]))
				binary.BigEndian.PutUint64(move.From[8:], uint64(n[1]))
				origins[id] = append(origins[id], move)
			}
		}
	}
	return origins
}

func appendOrigins(dst []byte, origins map[int]Origin) []byte {
	stored := map[int][][]int64{}
	for id, origin := range origins {
		for _, s := range origin {
			n := []int64{int64(s.Partition), s.Offset, s.TimestampMs}
			if s.IsMove() {
				n = []int64{int64(binary.BigEndian.Uint64(s.From[:])), int64(binary.BigEndian.Uint64(s.From[8:]))}
			}
			stored[id] = append(stored[id], append(n, s.SourceMs, s.SourcePosition))
		}
	}
	text, _ := json.Marshal(stored) // it always encodes
	return datum.AppendNullable(dst, text, len(stored) > 0)
}
