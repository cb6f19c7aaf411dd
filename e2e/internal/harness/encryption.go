package harness

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	KeyFileVariable = "SLUICE_ENCRYPTION_KEY_FILE"
	ExitBadKey      = 78
)

// encryptSuite gives every node and command of this run a key file if SLUICE_ENCRYPT is 1.
func encryptSuite(dir string) error {
	if os.Getenv("SLUICE_ENCRYPT") != "1" {
		return nil
	}
	path := filepath.Join(dir, "keys")
	if out, err := exec.Command(binary, "encryption", "init", path).CombinedOutput(); err != nil {
		return fmt.Errorf("create a key file: %w\n%s", err, out)
	}
	fmt.Println("encryption at rest is on")
	return os.Setenv(KeyFileVariable, path)
}

func NewKeyFile(t *testing.T, path string) (id string) {
	t.Helper()
	_, rest, _ := strings.Cut(ExpectExit(t, 0, "created", "encryption", "init", path), "the active key is ")
	return strings.Fields(rest)[0]
}

// Planted are the canaries by name; see Canary.
var Planted = map[string]string{
	"small batch": "canary-small-0xq", "large batch": "canary-large-1yr", "event": "canary-event-2zs", "topology": "canary-topol-3wt",
}

// Canary is a multiple of three bytes long, so that it can be found in base64 too.
func Canary(name string) string { return Planted[name] + "::" }

// PlantedIn says which canaries are in which kinds of files at or below path.
func PlantedIn(t *testing.T, path string) []string {
	t.Helper()
	found := map[string]bool{}
	err := filepath.WalkDir(path, func(file string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(file)
		for name := range Planted {
			for _, form := range []string{Canary(name), base64.StdEncoding.EncodeToString([]byte(Canary(name)))} {
				if bytes.Contains(content, []byte(form)) {
					found[name+" in "+filepath.Ext(file)] = true
				}
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return slices.Sorted(maps.Keys(found))
}
