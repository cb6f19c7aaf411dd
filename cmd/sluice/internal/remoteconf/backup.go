package remoteconf

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// Backup is the copy of an agent's configuration on this machine. persistence/FORMAT.md has its format.
type Backup struct {
	Dir, Agent string
	// KeyFile is the node's, if it encrypts at rest.
	KeyFile string
}

const backupVersion = 1

type backupFile struct {
	Version int          `json:"version"`
	Saved   time.Time    `json:"saved"`
	Files   []backupText `json:"files"`
}

type backupText struct {
	Name string `json:"name"`
	Data []byte `json:"data"` // not a string: it may be ISO-8859-1
}

// channelEncryption matches the property with which a configuration names its own key store.
var channelEncryption = regexp.MustCompile(`(?m)^[^#!\r\n]*\bencryption\.(activeKey|keyProvider)\b`)

func (b *Backup) path() string {
	return filepath.Join(b.Dir, "."+url.PathEscape(b.Agent)+".sluice-backup")
}

// pathOf is a second copy, for the files with these names: another agent of the same name may
// replace the first.
func (b *Backup) pathOf(names []string) string {
	return fmt.Sprintf("%s.%.4x", b.path(), sha256.Sum256([]byte(strings.Join(names, "\n"))))
}

func (b *Backup) write(files []deploy.File) error {
	var names []string
	for _, f := range files {
		names = append(names, f.Name)
	}
	content := backupFile{Version: backupVersion, Saved: time.Now().UTC().Truncate(time.Second)}
	for _, f := range files {
		if b.KeyFile == "" && channelEncryption.MatchString(f.Text) {
			_ = errors.Join(os.Remove(b.path()), os.Remove(b.pathOf(names))) // an older one must not start instead
			return errors.New("the store is encrypted with keys that only this configuration names; use --encryption-key-file to get a backup")
		}
		content.Files = append(content.Files, backupText{f.Name, []byte(f.Text)})
	}
	data, err := json.Marshal(content)
	if err != nil {
		return err
	}
	if b.KeyFile != "" {
		keys, err := encryption.ReadKeyFile(b.KeyFile)
		if err != nil {
			return err
		}
		cipher, err := encryption.NewCipher(keys)
		if err != nil {
			return err
		}
		data = append([]byte(cipher.Wrapped().String()), cipher.SealLine(data)...)
	}
	return errors.Join(b.replace(b.path(), data), b.replace(b.pathOf(names), data))
}

// replace writes the file so that a crash leaves the old or the new one.
func (b *Backup) replace(path string, data []byte) error {
	if err := os.MkdirAll(b.Dir, 0o700); err != nil {
		return err
	}
	return durable.File{Path: path}.Replace(data)
}

// read returns the backup if it is of the files with these names.
func (b *Backup) read(names []string) (files []deploy.File, saved time.Time, err error) {
	files, saved, err = b.readFile(b.path(), names)
	if _, missing := os.Stat(b.pathOf(names)); err != nil && missing == nil {
		return b.readFile(b.pathOf(names), names)
	}
	return files, saved, err
}

func (b *Backup) readFile(path string, names []string) (files []deploy.File, saved time.Time, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, saved, err
	}
	var content backupFile
	if !bytes.HasPrefix(data, []byte("{")) {
		data, err = b.decrypt(data)
	}
	if err == nil {
		err = json.Unmarshal(data, &content)
	}
	switch {
	case err != nil:
		return nil, saved, fmt.Errorf("%s: %w", path, err)
	case content.Version != backupVersion:
		return nil, saved, fmt.Errorf("%s has format %d, which this release does not read", path, content.Version)
	case !slices.EqualFunc(content.Files, names, func(f backupText, name string) bool { return f.Name == name }):
		return nil, saved, fmt.Errorf("%s is a copy of another location", path)
	}
	for _, f := range content.Files {
		files = append(files, deploy.File{Name: f.Name, Text: string(f.Data)})
	}
	return files, content.Saved, nil
}

func (b *Backup) decrypt(data []byte) ([]byte, error) {
	header, sealed, _ := bytes.Cut(data, []byte("\n"))
	wrapped, err := encryption.ParseWrapped(string(header) + "\n")
	if err != nil {
		return nil, errors.New("it is damaged")
	}
	if b.KeyFile == "" {
		return nil, errors.New("it is encrypted; pass --encryption-key-file")
	}
	keys, err := encryption.ReadKeyFile(b.KeyFile)
	if err != nil {
		return nil, err
	}
	cipher, err := wrapped.Unwrap(keys)
	if err != nil {
		return nil, err
	}
	return cipher.OpenLine(sealed)
}
