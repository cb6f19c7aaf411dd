package datadir

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// Format is the version in the file "format". A release refuses versions that it does not know.
type Format int

const (
	plainFormat Format = 1 + iota
	encryptedFormat
	ExtendedFormat
	extendedEncryptedFormat
	PackedFormat
	packedEncryptedFormat
	DisksFormat
	disksEncryptedFormat

	NewestFormat = disksEncryptedFormat
)

func (f Format) Known() bool     { return f >= plainFormat && f <= NewestFormat }
func (f Format) Encrypted() bool { return f.Known() && f%2 == 0 }

// Plain is the format that differs from f at most by not being encrypted.
func (f Format) Plain() Format {
	if f.Encrypted() {
		return f - 1
	}
	return f
}

// line is the content of the file. Its checksum tells another version from a flipped bit.
func (f Format) line() string {
	return checksum.Line(fmt.Sprintf("sluice store %d", f))
}

func parseFormat(text []byte) (f Format, ok bool) {
	if _, err := fmt.Sscanf(string(text), "sluice store %d", &f); err != nil || string(text) != f.line() {
		return 0, false
	}
	return f, true
}

// format is what the plain format is in this store.
func (dd *Dir) format(plain Format) Format {
	f := max(plain, plainFormat)
	if dd.Cipher != nil {
		f++
	}
	return f
}

// CurrentFormat is the one in the file.
func (dd *Dir) CurrentFormat() Format { return dd.format(Format(dd.plain.Load())) }

// BackupFormat is CurrentFormat for a copy in which every segment is a file.
func (dd *Dir) BackupFormat() Format { return min(dd.CurrentFormat(), dd.format(PackedFormat)) }

// Has reports whether the store has at least this plain format.
func (dd *Dir) Has(plain Format) bool { return Format(dd.plain.Load()) >= plain }

func (dd *Dir) WriteFormat(plain Format) error {
	return dd.writeFile("format", []byte(dd.format(plain).line()))
}

// CheckFormat reads the version; a new store gets it.
func (dd *Dir) CheckFormat(exists bool) error {
	text, err := os.ReadFile(filepath.Join(dd.Path, "format"))
	f, ok := parseFormat(text)
	switch {
	case !exists && (os.IsNotExist(err) || f == plainFormat && dd.Cipher != nil):
		// Until something is stored, a directory can still become an encrypted one.
		return dd.WriteFormat(plainFormat)
	case os.IsNotExist(err):
		return dd.DoubtAll("the \"format\" file is missing")
	case err != nil:
		return err
	case !ok:
		return dd.DoubtAll(fmt.Sprintf("the \"format\" file is corrupt: %.40q", text))
	case f.Known() && f == dd.format(f.Plain()):
		dd.plain.Store(int32(f.Plain()))
		return nil
	case f.Encrypted(): // its first start was interrupted
		return encryption.KeyErrorf("the store is encrypted, and no key file is given: pass --encryption-key-file")
	}
	return fmt.Errorf("the store has format %d, and this program reads 1 to %d: run the version that wrote it", f, NewestFormat)
}

func (dd *Dir) UpgradeFormat(to Format) error {
	dd.upgrading.Lock()
	defer dd.upgrading.Unlock()
	if dd.Has(to) {
		return nil
	}
	if err := dd.WriteFormat(to); err != nil {
		return fmt.Errorf("upgrade the store's format: %w", err)
	}
	dd.plain.Store(int32(to))
	dd.Log.Info("store format upgraded: earlier releases no longer open this directory", "format", int(dd.format(to)))
	return nil
}
