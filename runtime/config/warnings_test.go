package config_test

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestAnInvisibleCharacterInASettingIsNamed(t *testing.T) {
	path := writeFile(t, "settings.yaml", "\ufeffnode: n1\r\ndata: store\u00a0\r\n")
	want := []string{path + `: "data" has the invisible character U+00A0 (no-break space); retype the line`}
	if got := config.FileWarnings(path); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
