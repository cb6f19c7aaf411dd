package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/segment"
)

// ownerFile names the owner of a data directory; see persistence/FORMAT.md.
const ownerFile = "node"

const ownerPrefix = "sluice node "

func ownerLine(body []byte) []byte {
	line := append([]byte(ownerPrefix), body...)
	return fmt.Appendf(line, " %08x\n", crc32.Checksum(line, segment.Table))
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

// save writes the owner file. A failure is only logged: a node must start on a full
// disk, and the metadata names the owner too.
func (o owner) save(dir string, log *slog.Logger) {
	body, err := json.Marshal(o)
	if err == nil {
		err = replaceFile(filepath.Join(dir, ownerFile), ownerLine(body))
	}
	if err != nil {
		log.Warn("cannot record the data directory's owner", "err", err)
	}
}

// replaceFile atomically and durably gives path the content, unless it has it already.
func replaceFile(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return nil
	}
	f, err := os.OpenFile(path+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return segment.SyncDir(nil, filepath.Dir(path))
}
