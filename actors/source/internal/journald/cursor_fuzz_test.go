package journald

import (
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzCursor(f *testing.F) {
	parse := func(text string) (cursor, error) { return parseCursor([]byte(text)) }
	fuzztest.RoundTrip(f, parse, cursor.String, cursor{seqnumID: id{1}, seqnum: 2, boot: id{3}, monotonic: 4, realtime: 5, hash: 6}.String())
}
