package deploy_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func TestAStoredDefinitionIsEncryptedAndComesBack(t *testing.T) {
	keys := encryption.NewKeyring("test keys")
	err := keys.Generate()
	cipher, cipherErr := encryption.NewCipher(keys)
	if err := errors.Join(err, cipherErr); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*encryption.Cipher{nil, cipher} {
		dir := t.TempDir()
		start := func() *deploy.Deployments {
			d := deploy.NewDeployments(healthy(), load, dir, quiet)
			d.EncryptWith(c)
			return d
		}
		if _, _, err := start().Deploy(t.Context(), definition("shop", "agent hush-hush"), deploy.FromAPI); err != nil {
			t.Fatal(err)
		}
		stored, err := os.ReadFile(filepath.Join(dir, "shop.json"))
		if readable := bytes.Contains(stored, []byte("hush-hush")); err != nil || readable != (c == nil) {
			t.Errorf("encrypted %t: the stored text is readable: %t, %v", c != nil, readable, err)
		}
		restarted := start()
		if err := restarted.Restore(t.Context()); err != nil || len(restarted.List()) != 1 {
			t.Errorf("encrypted %t: restored %v, %v", c != nil, restarted.List(), err)
		}
	}
}
