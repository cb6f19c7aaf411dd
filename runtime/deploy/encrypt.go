package deploy

import (
	"os"

	"github.com/sluicehq/sluice/persistence/encryption"
)

// EncryptWith has the definitions in the folder encrypted with c, since they may hold
// secrets. Call it before anything is deployed or restored.
func (d *Deployments) EncryptWith(c *encryption.Cipher) { d.cipher = c }

// readStored reads a file that keep has written.
func (d *Deployments) readStored(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return d.cipher.OpenLine(text)
}
