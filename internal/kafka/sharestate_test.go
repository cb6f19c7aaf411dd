package kafka_test

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

func encode(s sharestate.State) []byte {
	var tags kmsg.Tags
	s.AddTo(&tags)
	encoded, _ := sharestate.Tagged(&tags)
	return encoded
}

func TestInvalidBatchesAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		start   int64
		encoded []byte
	}{
		"truncated":       {0, []byte{0, 0, 2}},
		"acquired":        {0, []byte{0, 0, 1, 1}},
		"no start offset": {-1, []byte{1, 0, 2, 1}},
		"overflow":        {math.MaxInt64 - 1, []byte{0, 9, 2, 1}},
		"too many":        {0, make([]byte, 4*(sharestate.BatchesMax+1))},
	} {
		if _, err := sharestate.Decode(c.start, c.encoded); err == nil {
			t.Errorf("%s: decoded without an error", name)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(int64(3), encode(sharestate.State{Start: 3, Batches: []sharestate.Batch{
		{First: 4, Last: 400, State: sharestate.Acknowledged, Deliveries: 1},
		{First: 500, Last: 500, State: sharestate.Available, Deliveries: 300},
	}}))
	f.Fuzz(func(t *testing.T, start int64, encoded []byte) {
		state, err := sharestate.Decode(start, encoded)
		if err != nil {
			return
		}
		if again, err := sharestate.Decode(start, encode(state)); err != nil || !again.Equal(state) {
			t.Errorf("%+v comes back as %+v (%v)", state, again, err)
		}
	})
}
