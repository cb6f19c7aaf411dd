package text_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/internal/text/textfile/textfiletest"
)

func TestCleanUndoesWhatEditorsDo(t *testing.T) {
	const text = "a = é\n\nb = 日志😀\n"
	for name, saved := range textfiletest.Saved(text) {
		if got := string(textfile.Clean(saved)); got != text {
			t.Errorf("%s: got %q", name, got)
		}
	}
	if got := string(textfile.Clean([]byte("caf\xe9\r\n"))); got != "caf\xe9\n" {
		t.Errorf("ISO-8859-1: got %q", got)
	}
}

func TestOnlyTheMarkIsTakenFromInvalidOrShortText(t *testing.T) {
	for text, want := range map[string]string{"\ufeffcaf\xe9": "caf\xe9", "\ufeff": "", "": "", "\xef\xbb": "\xef\xbb", "a\ufeff": "a\ufeff"} {
		if decoded, trimmed := textfile.Decode([]byte(text)), textfile.TrimBOM([]byte(text)); string(decoded) != want || string(trimmed) != want {
			t.Errorf("%q: Decode = %q, TrimBOM = %q, want %q", text, decoded, trimmed, want)
		}
	}
}

func TestReadingStopsAtTheLimit(t *testing.T) {
	if _, err := textfile.ReadAll(strings.NewReader("1234"), "f", 4); err != nil {
		t.Error(err)
	}
	if _, err := textfile.ReadAll(strings.NewReader("12345"), "f", 4); err == nil || err.Error() != "f has more than 4 bytes" {
		t.Errorf("got %v", err)
	}
	if _, err := textfile.ReadRegular(t.TempDir(), 4); err == nil || !strings.Contains(err.Error(), "not a regular file") {
		t.Errorf("a directory: got %v", err)
	}
}

func TestCommentFindsTheMark(t *testing.T) {
	for _, c := range []struct{ name, value, comment string }{
		{"topic", "logs # mine", "# mine"},
		{"topic", "logs #", "#"},
		{"topic", "logs\t// mine", "// mine"},
		{"topic", "logs #mine", "#mine"},
		{"topic", "logs ## mine", "## mine"},
		{"topic", "logs#主题", "#主题"},
		{"topic", "logs //主题", "//主题"},
		{"command", "tail -F x #命令", "#命令"},
		{"command", "grep -v #include", ""},
		{"regex", "^a #b", ""},
		{"chan", "#频道", ""},
		{"value", "ticket #12", ""},
		{"url", "http://例子.example/a#top", ""},
	} {
		got := ""
		if at := textfile.Comment(c.name, c.value); at >= 0 {
			got = c.value[at:]
		}
		if got != c.comment {
			t.Errorf("%s = %s: got %q, want %q", c.name, c.value, got, c.comment)
		}
	}
}

func TestInvisibleNamesTheCharacter(t *testing.T) {
	for text, want := range map[string]string{
		"a\u00a0": "U+00A0 (no-break space)", "a\u200b": "U+200B (zero-width space)", "a\u2060": "U+2060", "a\u3164": "U+3164", "a é\t日志": "",
	} {
		if at, got := textfile.Invisible(text); got != want || (at == 1) != (want != "") {
			t.Errorf("%q: got %q at %d", text, got, at)
		}
	}
}
