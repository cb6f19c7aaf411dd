package agent

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// A checker that passes everything would pass everything.
func TestTheCheckerFindsWhatIsLostTwiceAndWrong(t *testing.T) {
	line := func(id int) string { return string(harness.AppendLine(nil, id, 50)) }
	flipped := []byte(line(1))
	flipped[20] ^= 1
	for _, c := range []struct {
		name  string
		files []string
		want  string
	}{
		{"all there", []string{line(0) + line(1), line(2)}, "sent 3, lost 0, twice 0, wrong 0"},
		{"one lost", []string{line(0), line(2)}, "sent 3, lost 1, twice 0, wrong 0\nlost: 1"},
		{"all lost", []string{""}, "sent 3, lost 3, twice 0, wrong 0\nlost: 0-2"},
		{"one twice", []string{line(0) + line(1), line(1) + line(2)}, "sent 3, lost 0, twice 1, wrong 0\ntwice: 1: DIR/0:2 and DIR/1:1"},
		{"one flipped", []string{line(0) + string(flipped) + line(2)}, "sent 3, lost 1, twice 0, wrong 1\nlost: 1\nwrong: DIR/0:2: " + fmt.Sprintf("%.80q", flipped)},
		{"one cut off", []string{line(0) + line(1) + line(2)[:40]}, "sent 3, lost 1, twice 0, wrong 1\nlost: 2\nwrong: DIR/0:3: " + fmt.Sprintf("%.80q", line(2)[:40])},
		{"one never sent", []string{line(0) + line(1) + line(2) + line(3)}, "sent 3, lost 0, twice 0, wrong 1\nwrong: DIR/0:4: " + fmt.Sprintf("%.80q", line(3))},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for i, text := range c.files {
				harness.WriteFile(t, filepath.Join(dir, strconv.Itoa(i)), text)
			}
			v := harness.CheckOutput(t, 3, dir)
			if got := strings.ReplaceAll(v.String(), dir, "DIR"); got != c.want {
				t.Errorf("got\n%s\nwant\n%s", got, c.want)
			}
			if torn := v.Torn > 0; torn != (c.name == "one cut off") {
				t.Errorf("torn: %v", torn)
			}
			if v.Clean() != (c.name == "all there") {
				t.Errorf("clean: %v", v.Clean())
			}
		})
	}
}
