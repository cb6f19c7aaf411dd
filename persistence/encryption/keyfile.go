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

	"github.com/sluicehq/sluice/topologies/textfile"
)

const (
	maxKeyFileBytes = 1 << 20
	keyFileHead     = "# Keys for sluice's encryption at rest. Keep a copy: without them the data cannot be read.\n"
)

// ReadKeyFile reads a key file, and refuses one that other users can read or write. Its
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
	case info.Mode().Perm()&0o077 != 0:
		return nil, KeyErrorf("other users can access the encryption key file %s (mode %04o): run chmod 600 %[1]s", path, info.Mode().Perm())
	case info.Size() > maxKeyFileBytes:
		return nil, KeyErrorf("%s is not a key file: it has more than %d bytes", path, maxKeyFileBytes)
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
		return replaceFile(path, r.marshal(), nil)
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
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		if err := edit(r); err != nil {
			return err
		}
		owner, _ := info.Sys().(*syscall.Stat_t)
		return replaceFile(path, r.marshal(), owner)
	})
}

// inLockedDir runs change and then syncs the directory of path. Without the lock one of
// two concurrent rotations would lose a key that a node may already use.
func inLockedDir(path string, change func() error) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // read only
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", dir.Name(), err)
	}
	if err := change(); err != nil {
		return err
	}
	return dir.Sync()
}

// replaceFile keeps the owner, so that a node can still read a file that root has edited.
func replaceFile(path string, content []byte, owner *syscall.Stat_t) error {
	temp := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".new")
	_ = os.Remove(temp) // left by a crash
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(temp) }() // gone after the rename
	if _, err = f.Write(content); err == nil && owner != nil && int(owner.Uid) != os.Geteuid() {
		err = f.Chown(int(owner.Uid), int(owner.Gid))
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(temp, path)
}
