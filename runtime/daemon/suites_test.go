package daemon_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
	"github.com/sluicehq/sluice/topologies"
)

func TestWordsSource(t *testing.T) {
	word := func(i int) string { return "w" + strconv.Itoa(i) }
	var words []string
	for i := range 1000 {
		words = append(words, word(i))
	}
	sourcetest.Run(t, sourcetest.Subject{
		Custom: &wordsKind,
		Place: func(*testing.T) sourcetest.Place {
			return sourcetest.Place{Settings: map[string]string{"text": strings.Join(words, " ")}, Body: word}
		},
		Replays: true,
	})
}

func TestChanSink(t *testing.T) {
	sinktest.Run(t, func(*testing.T) sinktest.Target {
		events := make(chan string, 100_000)
		var got []string
		return sinktest.Target{
			New: func(env sink.Env) (sink.Sink, error) {
				return sink.New(topologies.CustomSettings(chanKind(events), nil), env)
			},
			Read: func(*testing.T) []string {
				for len(events) > 0 {
					got = append(got, <-events)
				}
				return got
			},
		}
	})
}
