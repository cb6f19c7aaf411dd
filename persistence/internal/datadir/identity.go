package datadir

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
)

// A store tells others who it is: a name given by chance to its directory, and
// how far it has come. Two numbers of transactions are compared only if they are
// of the same name.

func idLine(id string) string {
	return checksum.Line("sluice id " + id)
}

// ReadID reads the name of the store; it is empty when it has none yet.
func (dd *Dir) ReadID() error {
	b, err := os.ReadFile(filepath.Join(dd.Path, "id"))
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := fmt.Sscanf(string(b), "sluice id %32s", &dd.ID); err != nil || string(b) != idLine(dd.ID) {
		dd.ID = ""
		return dd.DamagedStore(fmt.Sprintf("the \"id\" file is corrupt: %.60q", b))
	}
	return nil
}

// RestoredFile tells a restored store from its original, whose id it keeps.
const RestoredFile = "restored"

// MarkRestored writes RestoredFile.
func (dd *Dir) MarkRestored() error { return dd.writeFile(RestoredFile, []byte(rand.Text()+"\n")) }

// owner implements disks.Env.Owner. It is asked before ReadID, which reports damage.
func (dd *Dir) owner() string {
	id, err := os.ReadFile(filepath.Join(dd.Path, "id"))
	if err != nil {
		return ""
	}
	restored, _ := os.ReadFile(filepath.Join(dd.Path, RestoredFile)) // most stores have none
	sum := sha256.Sum256(append(id, restored...))
	return hex.EncodeToString(sum[:16])
}

// NewID gives the store a name: to others it is a new one.
func (dd *Dir) NewID() error {
	var id [16]byte
	rand.Read(id[:])
	return dd.WriteID(hex.EncodeToString(id[:]))
}

// WriteID gives the store this name.
func (dd *Dir) WriteID(id string) error {
	dd.ID = id
	return dd.writeFile("id", []byte(idLine(id)))
}

// bootID tells one run of the machine from the next: what was written and not
// synced outlives a process, not the machine.
func bootID(given string) (id [16]byte) {
	if given == "" {
		b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
		if err != nil {
			return id
		}
		given = strings.ReplaceAll(strings.TrimSpace(string(b)), "-", "")
	}
	crc := checksum.Of([]byte(given))
	copy(id[:], given)
	binary.BigEndian.PutUint32(id[12:], crc)
	return id
}
