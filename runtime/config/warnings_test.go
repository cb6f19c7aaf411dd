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

func TestATypographicQuoteIsNamedUnlessItIsQuoted(t *testing.T) {
	path := writeFile(t, "settings.yaml", "node: '“n1”'\ndata: “store”\n")
	want := []string{path + `:2: "data" begins with a typographic quote, which is part of the text; write straight quotes`}
	if got := config.FileWarnings(path); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
