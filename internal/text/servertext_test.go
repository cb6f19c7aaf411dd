package text_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

func TestOneLine(t *testing.T) {
	for text, want := range map[string]string{
		"quota of /a\nis exceeded\n\tat org.Foo(Foo.java:1)": "quota of /a is exceeded",
		" \x1b[2Jred\u202e\xff ":                             "[2Jred",
		"x" + strings.Repeat("é", 300):                       "x" + strings.Repeat("é", 249),
	} {
		if got := servertext.OneLine(text); got != want {
			t.Errorf("%.40q became %q, want %q", text, got, want)
		}
	}
}
