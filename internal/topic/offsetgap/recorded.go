package offsetgap

import (
	"encoding/json"
	"slices"
)

// Recorded are the gaps of a topic at which a group has stood, by partition. A cluster keeps them in
// its metadata: once retention has deleted a gap, no log tells where the records before it ended.
type Recorded map[int32]List

// ParseRecorded reads the JSON of a Recorded, which may come from another cluster. What is missing
// or malformed has no gaps.
func ParseRecorded(text []byte) Recorded {
	var parsed Recorded
	if json.Unmarshal(text, &parsed) != nil {
		return Recorded{}
	}
	r := Recorded{}
	for index, gaps := range parsed {
		r.Add(index, gaps...)
	}
	return r
}

// Add reports whether gaps have changed r.
func (r Recorded) Add(partition int32, gaps ...Gap) bool {
	before := r[partition]
	after := before.With(gaps...)
	if slices.Equal(after, before) {
		return false
	}
	r[partition] = after
	return true
}

// At returns the gap that begins at, holds or ends at an offset.
func (l List) At(offset int64) (Gap, bool) {
	if i := slices.IndexFunc(l, func(g Gap) bool { return g.From <= offset && offset <= g.To }); i >= 0 {
		return l[i], true
	}
	return Gap{}, false
}
