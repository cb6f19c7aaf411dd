package http

import (
	"fmt"
	"strings"
	"testing"
)

// Short strings, long ones and those near a backslash are each read in another way.
func TestEscapesAreFoundAtEveryPosition(t *testing.T) {
	for escape, plain := range map[string]string{``: ``, `\"`: `"`, `\\`: `\`, `'`: `'`, `¢#`: `¢#`} {
		for i := range 12 * 12 {
			before, after := strings.Repeat("a", i/12), strings.Repeat("b", i%12)
			text := fmt.Sprintf(`[{"headers":{"h":"%[1]s"}},/*\*/{"headers":{"%[1]s":"v"},"body":"%[1]s"}]`, before+escape+after)
			want := fmt.Sprintf("h=%[1]s;|\n%[1]s=v;|%[1]s\n", before+plain+after)
			if got, err := readJSON(text); err != nil || got != want {
				t.Errorf("%s:\n got %q, %v\nwant %q", text, got, err, want)
			}
		}
	}
}
