package config_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestAnInvisibleCharacterInASettingIsNamed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "settings.yaml")
	if err := os.WriteFile(path, []byte("\ufeffnode: n1\r\ndata: store\u00a0\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want := []string{path + `: "data" has the invisible character U+00A0 (no-break space); retype the line`}
	if got := config.FileWarnings(path); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
