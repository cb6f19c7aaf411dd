package textfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

func TestPastingIsBlamedOnlyOutsideLiteralText(t *testing.T) {
	for text, want := range map[string]string{
		"Here it is:\n\n```yaml\na: 1":  "3:1 the line is a Markdown fence",
		"a: |\n  ```\n\n  \u00a0x\n~~~": "5:1 the line is a Markdown fence",
		"a:\n \u00a0b: 1":               "2:2 the line has the invisible character U+00A0",
		"a: 1\nb:\u30001":               "2:3 the line has the invisible character U+3000",
		"a: [b, “c: d”]":                "1:8 the typographic quote “",
		"a:\n  – b":                     "2:3 the list item begins with –",
		"a：1":                           "1:2 the key ends with a full-width colon",
		"a: '“\u00a0”' # \u00a0":        "nothing",
		"a:\n\xa0\xa0b: 1":              "2:1 the line has a no-break space in Latin-1",
		"a: 1 # caf\xe9":                "1:11 the line is not UTF-8",
		"a: \ufffd":                     "nothing",
		"a: it’s “fine”":                "nothing",
		"a: [\nb: x\u00a0y":             "nothing",
	} {
		got := "nothing"
		all := textfile.YAMLArtifacts([]byte(text))
		a, ok := all.Breaking()
		if !ok {
			a, ok = all.At(1)
		}
		if ok {
			got = fmt.Sprintf("%d:%d %s", a.Line, a.Column, a)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
