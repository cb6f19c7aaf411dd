package encryption

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/security/keyfile"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const (
	maxKeyFileBytes = 1 << 20
	keyFileHead     = "# Keys for sluice's encryption at rest. Keep a copy: without them the data cannot be read.\n"
)

// ReadKeyFile reads a key file, and refuses one that is open to more than the node's group. Its
// errors match ErrKey and quote nothing of the file.
func ReadKeyFile(path string) (*Keyring, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO would block
	if errors.Is(err, fs.ErrNotExist) {
		return nil, KeyErrorf("encryption key file: %w; for a new data directory, create one with sluice encryption init", err)
	}
	if err != nil {
		return nil, KeyErrorf("encryption key file: %w", err)
	}
	defer func() { _ = f.Close() }() // read only
	switch info, err := f.Stat(); {
	case err != nil:
		return nil, KeyErrorf("encryption key file: %w", err)
	case !info.Mode().IsRegular():
		return nil, KeyErrorf("the encryption key file %s is not a regular file; a node reads it again to follow rotations", path)
	case info.Size() > maxKeyFileBytes:
		return nil, KeyErrorf("%s is not a key file: it has more than %d bytes", path, maxKeyFileBytes)
	default:
		if err := keyfile.CheckPrivate(path, info); err != nil {
			return nil, KeyErrorf("encryption key file: %w", err)
		}
	}
	text, err := io.ReadAll(io.LimitReader(f, maxKeyFileBytes))
	if err != nil {
		return nil, KeyErrorf("encryption key file: %w", err)
	}
	return parseKeyFile(path, string(textfile.Clean(text)))
}

func parseKeyFile(path, text string) (*Keyring, error) {
	r, active := NewKeyring(path), ""
	for i, line := range strings.Split(text, "\n") {
		var err error
		switch words := strings.Fields(line); {
		case len(words) == 0 || words[0][0] == '#':
		case len(words) == 2 && words[0] == "active" && active == "":
			active = words[1]
		case len(words) == 3 && words[0] == "key":
			var secret []byte
			if secret, err = base64.StdEncoding.DecodeString(words[2]); err != nil {
				err = errors.New("the key is not base64")
			} else {
				err = r.Add(words[1], secret)
			}
		default:
			err = errors.New(`want lines "key ID BASE64" and one line "active ID", as sluice encryption init writes them`)
		}
		if err != nil {
			return nil, KeyErrorf("%s:%d: %w", path, i+1, err)
		}
	}
	if !r.Has(active) {
		return nil, KeyErrorf(`%s: want a line "active ID" that names one of its keys`, path)
	}
	r.active = active
	return r, nil
}

func (r *Keyring) marshal() []byte {
	b := fmt.Appendf([]byte(keyFileHead), "active %s\n", r.active)
	for _, k := range r.keys {
		b = fmt.Appendf(b, "key %s %s\n", k.id, base64.StdEncoding.EncodeToString(k.secret))
	}
	return b
}

// CreateKeyFile writes r to a new file that only its owner can read. It never replaces one.
func CreateKeyFile(path string, r *Keyring) error {
	return inLockedDir(path, func() error {
		if _, err := os.Lstat(path); err == nil {
			return KeyErrorf("%s exists, and a key file is never overwritten; to add a key to it, run sluice encryption rotate", path)
		}
		return replaceFile(path, r.marshal())
	})
}

// EditKeyFile applies edit to a key file. A crash leaves the old file or the new one.
func EditKeyFile(path string, edit func(*Keyring) error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return inLockedDir(path, func() error {
		r, err := ReadKeyFile(path)
		if err != nil {
			return err
		}
		if err := edit(r); err != nil {
			return err
		}
		return replaceFile(path, r.marshal())
	})
}

// inLockedDir runs change under a lock on the directory of path. Without it one of
// two concurrent rotations would lose a key that a node may already use.
func inLockedDir(path string, change func() error) error {
	return durable.WithDirLock(filepath.Dir(path), change)
}

// replaceFile keeps the owner, so that a node can still read a file that root has edited.
func replaceFile(path string, content []byte) error {
	temp := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	file := durable.File{Path: path, Temp: temp, KeepOwner: true}
	if info, err := os.Stat(path); err == nil {
		file.Mode = info.Mode().Perm() // the node may read it through its group
	}
	return file.Replace(content)
}
