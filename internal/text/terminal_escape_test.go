package text_test

import (
	"encoding/json"
	"testing"

	"github.com/sluicehq/sluice/internal/text/terminal"
)

func TestEscapeChangesOnlyWhatCanMisleadATerminal(t *testing.T) {
	for in, want := range map[string]string{
		`C:\logs "größe" 日本語`:     `C:\logs "größe" 日本語`,
		"g\x1b[31m\nFAKE\tStable": `g\x1b[31m\nFAKE\tStable`,
		"a\rb\x00\x7f":            `a\rb\x00\x7f`,
		"\u009b2J \u202eevil":     `\u009b2J \u202eevil`,
		"\x9b\xff \ufffd":         `\x9b\xff ` + "\ufffd",
	} {
		if got := terminal.Escape(in); got != want {
			t.Errorf("Escape(%q) = %q, want %q", in, got, want)
		}
	}
	if got, want := terminal.EscapeLines("panic\n\tat \x1b[2J"), "panic\n\tat \\x1b[2J"; got != want {
		t.Errorf("EscapeLines = %q, want %q", got, want)
	}
}

func TestEscapedJSONDecodesToTheSameValue(t *testing.T) {
	const name = "ü\x1b\x7f\u009b\u202e"
	document, err := json.Marshal(name)
	if err != nil {
		t.Fatal(err)
	}
	escaped := terminal.EscapeJSON(string(document) + "\n")
	if want := `"ü\u001b\u007f\u009b\u202e"` + "\n"; escaped != want {
		t.Errorf("got %q, want %q", escaped, want)
	}
	var back string
	if err := json.Unmarshal([]byte(escaped), &back); err != nil || back != name {
		t.Errorf("decoded %q, %v; want %q", back, err, name)
	}
}
