package kindtest_test

import (
	"io"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/sourcetest"
)

func TestSyslogSplitsAtNULUnlessToldNotTo(t *testing.T) {
	const head = "<13>Oct 11 22:14:15 host "
	const sent = head + "a\x00" + head + "b\n\x00" + head + "c\x00"
	for _, c := range []struct {
		kind     string
		settings []string
		want     []string
	}{
		{"syslogtcp", []string{"splitAtNul", "true"}, []string{"a", "b", "c"}},
		{"multiport_syslogtcp", []string{"splitAtNul", "true", "ports", "0"}, []string{"a", "b", "c"}},
		{"syslogtcp", nil, []string{"a", "b", "c"}},
		{"multiport_syslogtcp", []string{"ports", "0"}, []string{"a", "b", "c"}},
		{"syslogtcp", []string{"splitAtNul", "false"}, []string{"a\x00" + head + "b"}},
	} {
		var out sourcetest.Out
		src, _ := kindtest.Running(t, builtIn.New, c.kind, &out, c.settings...)
		// The connection stays open: the NUL alone has to end the last message.
		if _, err := io.WriteString(kindtest.Dial(t, src), sent); err != nil {
			t.Fatal(err)
		}
		out.WaitRecords(t, len(c.want))
		if got := out.Bodies(); !slices.Equal(got, c.want) {
			t.Errorf("%s %v: got %q, want %q", c.kind, c.settings, got, c.want)
		}
	}
}
