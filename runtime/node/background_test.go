package node

import (
	"strings"
	"testing"
)

func TestBackgroundServicesRunOnceAndStopInReverse(t *testing.T) {
	for calls, want := range map[string]string{"start start stop stop": "+a +b -b -a", "stop start": ""} {
		var did []string
		service := func(name string) startFunc {
			return func() func() {
				did = append(did, "+"+name)
				return func() { did = append(did, "-"+name) }
			}
		}
		b := background{services: []startFunc{service("a"), func() func() { return nil }, service("b")}}
		for call := range strings.FieldsSeq(calls) {
			map[string]func(){"start": b.start, "stop": b.stop}[call]()
		}
		if got := strings.Join(did, " "); got != want {
			t.Errorf("%s: got %q, want %q", calls, got, want)
		}
	}
}
