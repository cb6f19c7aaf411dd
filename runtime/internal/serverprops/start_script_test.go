package serverprops

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTheStartScriptAllowsPublicListenersOnlyInTheImage(t *testing.T) {
	root := t.TempDir()
	path := filepath.Join(root, "server.properties")
	if err := os.WriteFile(path, []byte("listeners=PLAINTEXT://:9092\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, inImage := range []bool{false, true} {
		for _, overrides := range [][]string{nil, {"listeners=PLAINTEXT://:9094"}} {
			got, err := Read(Input{Root: root, Path: path, Variables: inImage, Unconfigured: true, StartScript: true, Overrides: overrides})
			if err != nil {
				t.Fatal(err)
			}
			if got.Consent.Clients != inImage {
				t.Errorf("in the image: %t, overrides %q: public listeners allowed: %t", inImage, overrides, got.Consent.Clients)
			}
		}
	}
}
