package rename

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"
)

func TestATableSurvivesDamageToOneCopy(t *testing.T) {
	table := resolve(t, nil, parse("t", web)).Table
	edit := func(old, next string) func(string) error {
		return func(path string) error {
			text, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path, bytes.Replace(text, []byte(old), []byte(next), 1), 0o600))
		}
	}
	for name, c := range map[string]struct {
		harm func(path string) error
		both string // the error if both copies have it
	}{
		"a flipped bit": {edit(`"state":"disk"`, `"state":"disj"`), "it is damaged; restore it"},
		"truncation":    {func(path string) error { return os.Truncate(path, 20) }, "it is damaged; restore it"},
		"a new version": {edit(`"v":1`, `"v":3`), "upgrade"},
		"deletion":      {os.Remove, ""},
	} {
		dir := t.TempDir()
		f := FileIn(dir)
		if err := f.Write(table); err != nil {
			t.Fatal(err)
		}
		for _, path := range f.paths { // each Write repairs the other
			harmed := c.harm(path)
			f = FileIn(dir)
			got, err := f.Read()
			if err = errors.Join(harmed, err, f.Write(got)); err != nil || encode(t, got) != encode(t, table) {
				t.Fatalf("%s in %s: %v, %s", name, path, err, encode(t, got))
			}
		}
		if err := errors.Join(c.harm(f.paths[0]), c.harm(f.paths[1])); err != nil {
			t.Fatal(err)
		}
		if got, err := FileIn(dir).Read(); got != nil || (err == nil) != (c.both == "") || err != nil && !strings.Contains(err.Error(), c.both) {
			t.Errorf("%s in both: %v, %v; want %q", name, got, err, c.both)
		}
	}
}
