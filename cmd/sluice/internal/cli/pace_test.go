package cli

import (
	"strings"
	"testing"
	"time"
)

func TestThePaceOfMovesSaysWhatIsLeftAndForHowLong(t *testing.T) {
	var out strings.Builder
	p := NewPace(&out, "drain n2")
	p.began = p.began.Add(-10 * time.Second)
	p.Is(12)
	if got := out.String(); got != "drain n2: 12 of 12 partitions left\n" {
		t.Errorf("at first: got %q", got)
	}
	p.told = p.told.Add(-toldEvery)
	p.Is(2)
	if got, want := out.String(), "2 of 12 partitions left, 2s to go\n"; !strings.HasSuffix(got, want) {
		t.Errorf("10 done in 10 s: got %q, want %q at the end", got, want)
	}
	before := out.String()
	p.told = p.told.Add(-toldEvery)
	p.Is(2) // nothing has changed
	p.Is(0)
	p.End()
	if out.String() != before {
		t.Errorf("got %q, want no further line", out.String())
	}
}
