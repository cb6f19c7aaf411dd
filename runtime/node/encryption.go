package node

import (
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// keys returns the keys that encrypt the store, or nil.
func (o Options) keys() (*encryption.Keyring, error) {
	path := o.Config.EncryptionKeyFile
	if path == "" {
		return o.Keys, nil
	}
	keys, err := encryption.ReadKeyFile(path)
	if err == nil && isWithin(path, o.Config.Dir) {
		o.Log.Warn("the encryption key file is in the data directory, so whoever gets the disk or a copy can read the data; move it to another volume", "file", path)
	}
	return keys, err
}

func isWithin(path, dir string) bool {
	resolve := func(p string) string {
		if target, err := filepath.EvalSymlinks(p); err == nil {
			p = target
		}
		abs, _ := filepath.Abs(p) // without a working directory nothing was opened
		return abs
	}
	rel, err := filepath.Rel(resolve(dir), resolve(path))
	return err == nil && filepath.IsLocal(rel)
}
