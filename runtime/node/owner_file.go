package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
)

// ownerFile names the owner of a data directory; see persistence/FORMAT.md.
const ownerFile = "node"

const ownerPrefix = "sluice node "

func ownerLine(body []byte) []byte {
	line := append([]byte(ownerPrefix), body...)
	return fmt.Appendf(line, " %08x\n", checksum.Of(line))
}

// readOwner returns the zero owner if dir has no owner file.
func readOwner(dir string) (owner, error) {
	path := filepath.Join(dir, ownerFile)
	line, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return owner{}, nil
	}
	if err != nil {
		return owner{}, err
	}
	body := bytes.TrimPrefix(line[:max(0, bytes.LastIndexByte(line, ' '))], []byte(ownerPrefix))
	var o owner
	if !bytes.Equal(line, ownerLine(body)) || json.Unmarshal(body, &o) != nil {
		return owner{}, fmt.Errorf("%s is damaged: checksum mismatch", path)
	}
	return o, nil
}

// StandaloneID returns the broker id of the node that last ran standalone in dir. It is 0 if
// there is none, or if the directory does not tell.
func StandaloneID(dir string) int32 {
	if o, _ := readOwner(dir); o.Standalone && storedir.Exists(dir) { // Open reports the error
		return o.ID
	}
	return 0
}

// OwnerName returns the name of the node that dir belongs to, or "" if the directory does not tell.
func OwnerName(dir string) string {
	o, _ := readOwner(dir) // Open reports the error
	return o.Name
}

// save writes the owner file if it has changed, or to renew its identity: an older copy that
// is written over it then shows too. A failure is only logged: a node must start on a full
// disk, and the metadata names the owner too.
func (o owner) save(dir string, renew bool, log *slog.Logger) {
	path := filepath.Join(dir, ownerFile)
	if old, err := os.ReadFile(path); err == nil && !renew && bytes.Equal(old, o.content(path)) {
		return
	}
	if err := o.write(path); err != nil {
		log.Warn("cannot record the data directory's owner", "err", err)
	}
}

func (o owner) write(path string) error {
	return durable.File{Path: path, Temp: path + ".new", KeepOwner: true}.ReplaceFunc(o.content)
}

// content is that of the owner file which is at path.
func (o owner) content(path string) []byte {
	o.File = fileID(path)
	body, _ := json.Marshal(o) // strings and numbers
	return ownerLine(body)
}

// ConfirmMove has the next start take dir, a copy of a stopped node's main directory, for that directory itself.
// afterCrash accepts a copy that has no clean shutdown.
func ConfirmMove(dir string, afterCrash bool) error {
	if err := persistence.CheckMainDirectory(dir); err != nil {
		return fmt.Errorf("%w; a data disk needs no such step", err)
	}
	if !storedir.Exists(dir) {
		return errors.New("it holds no sluice data; name the copy of the node's --data")
	}
	if durable.Locked(filepath.Join(dir, "lock")) {
		return fmt.Errorf("%w; this step comes before the first start on the copy", persistence.ErrInUse)
	}
	if !afterCrash && !persistence.StoppedCleanly(dir) {
		return errors.New("it was copied while its node ran, and may lack the newest records: stop the node, and copy again. If the node had crashed or failed before the copy, add --after-crash")
	}
	o, err := readOwner(dir)
	if err != nil || o.File == "" { // then nothing tells it from the original
		return err
	}
	return o.write(filepath.Join(dir, ownerFile))
}

// fileID is what a file keeps through a rename, chown or reboot, and a copy of it lacks: its
// creation time where the system tells that, as inode numbers are reused; else its inode.
func fileID(path string) string {
	if created, ok := creationTime(path); ok {
		return created
	}
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil {
		return ""
	}
	return fmt.Sprint(stat.Ino)
}
