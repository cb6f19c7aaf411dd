package repair

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/txnmarker"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAbortMarkersGoWhereAnOutcomeMayBeLost(t *testing.T) {
	// Each word is an offset: lost (-), or a record (d), commit (c) or abort (a) with its producer, epoch and sequence.
	for log, want := range map[string][]record.Offset{
		"d100 - d101 c100":                       {1},
		"d100 - d102 c100":                       nil, // the lost offset was its own record
		"d100 - c100":                            nil,
		"d100 - - c100":                          {1},
		"d100 - - a100":                          nil,
		"d100 c110 d110 - d111 c120":             nil, // its epoch shows that it went on
		"d100 c110 d110 - d120 c130":             {3},
		"d100 -":                                 {100},
		"- d100":                                 nil,
		"d100 d200 - - d101 d201":                {2, 3},
		"d100 d200 - d101 d210":                  {2}, // the lost offset was the second one's marker
		"d100 d200 - d101 d201 c100 c200":        {2, 6},
		"d100 d200 - d101 d201 c100 a200":        {2},
		"d100 d200 - d101 d201":                  {2, 100},
		"d100 d200 - d101 d201 c100 - d202 c200": {2, 6},
	} {
		p := newAbortPlanner(snapshot{})
		for n, word := range strings.Fields(log) {
			if at := record.Offset(n); word == "-" {
				p.gap(layout.Span{First: at, Next: at + 1})
			} else {
				p.batch(batchOf(word, at))
			}
		}
		var got []record.Offset
		for _, a := range p.finish(100) {
			got = append(got, a.at)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: markers at %v, want %v", log, got, want)
		}
	}
}

func TestARepeatedRepairKeepsTheMarkersThatFollowAFilledGap(t *testing.T) {
	const end = 10
	at := func(producer int64, offset record.Offset) abort {
		return abort{transaction: transaction{producer: producer, epoch: 7, first: 1, next: 2}, why: mayHaveEnded, at: offset}
	}
	inGap := at(1, 2)
	inGap.within = layout.Span{First: 2, Next: 3}
	stored := encodePending([]abort{inGap, at(2, 6), at(3, 100), at(4, 101)}, end)
	got := withPending([]abort{at(4, 200)}, stored, end, 200)
	if want := []abort{at(2, 6), at(4, 200), at(3, 201)}; !slices.Equal(got, want) {
		t.Errorf("the second plan is %+v, want %+v", got, want)
	}
}

func batchOf(word string, at record.Offset) record.Batch {
	const atAttributes, atSequence, transactional = 21, 53, 1 << 4
	b := txnmarker.Append(nil, int64(word[1]-'0'), int16(word[2]-'0'), word[0] == 'c', 0, 0)
	record.SetBaseOffset(b, at)
	if word[0] == 'd' {
		binary.BigEndian.PutUint16(b[atAttributes:], transactional)
		binary.BigEndian.PutUint32(b[atSequence:], uint32(word[3]-'0'))
	}
	return b
}
