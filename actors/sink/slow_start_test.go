package sink_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
)

func TestASinkThatIsSlowToStartIsNotHealthy(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.make = func(env api.Env) (api.Sink, error) {
			<-time.After(20 * time.Second)
			return new(tape).open(env), nil
		}
		member := s.start(s.channel("file"), "default", nil, "k1").Members()[0]
		for _, want := range []struct {
			after   time.Duration
			trouble bool
		}{{time.Second, false}, {10 * time.Second, true}, {10 * time.Second, false}} {
			<-time.After(want.after)
			if got := member.Trouble(); (got != nil) != want.trouble || got != nil && !strings.Contains(got.Reason, "still starting") {
				t.Errorf("after %v more: trouble %v, want one: %v", want.after, got, want.trouble)
			}
		}
	})
}
