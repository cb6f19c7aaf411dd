package persistence

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/segment"
)

// A store tells others who it is: a name given by chance to its directory, and
// how far it has come. Two numbers of transactions are compared only if they are
// of the same name.

func idLine(id string) string {
	line := "sluice id " + id
	return fmt.Sprintf("%s %08x\n", line, crc32.Checksum([]byte(line), segment.Table))
}

// readID reads the name of the store; it is empty when it has none yet.
func (dd *dataDir) readID() error {
	b, err := os.ReadFile(filepath.Join(dd.path, "id"))
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := fmt.Sscanf(string(b), "sluice id %32s", &dd.id); err != nil || string(b) != idLine(dd.id) {
		dd.id = ""
		return dd.doubtAll(fmt.Sprintf("the \"id\" file is corrupt: %.60q", b))
	}
	return nil
}

// keepID gives a store without a name one. Of one whose name cannot be read a
// repair does so: to others it is a new one.
func (rc *recovery) keepID() error {
	if err := rc.dir.readID(); err != nil && !rc.repair.accepts(err) || rc.dir.id != "" {
		return err
	}
	var id [16]byte
	rand.Read(id[:])
	rc.dir.id = hex.EncodeToString(id[:])
	return rc.dir.writeFile("id", []byte(idLine(rc.dir.id)))
}
