package persistence

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/segment"
)

// storeFormat is the version in the file "format". A release refuses versions that it does not know.
type storeFormat int

const (
	plainFormat storeFormat = 1 + iota
	encryptedFormat
	extendedFormat
	extendedEncryptedFormat

	newestFormat = extendedEncryptedFormat
)

func (f storeFormat) known() bool     { return f >= plainFormat && f <= newestFormat }
func (f storeFormat) encrypted() bool { return f == encryptedFormat || f == extendedEncryptedFormat }
func (f storeFormat) extended() bool  { return f >= extendedFormat }

// line is the content of the file. Its checksum tells another version from a flipped bit.
func (f storeFormat) line() string {
	line := fmt.Sprintf("sluice store %d", f)
	return fmt.Sprintf("%s %08x\n", line, crc32.Checksum([]byte(line), segment.Table))
}

func parseFormat(text []byte) (f storeFormat, ok bool) {
	if _, err := fmt.Sscanf(string(text), "sluice store %d", &f); err != nil || string(text) != f.line() {
		return 0, false
	}
	return f, true
}

func (dd *dataDir) format(extended bool) storeFormat {
	f := plainFormat
	if extended {
		f = extendedFormat
	}
	if dd.cipher != nil {
		f++
	}
	return f
}

func (dd *dataDir) writeFormat(extended bool) error {
	return dd.writeFile("format", []byte(dd.format(extended).line()))
}

// checkFormat reads the version; a new store gets it.
func (dd *dataDir) checkFormat(exists bool) error {
	text, err := os.ReadFile(filepath.Join(dd.path, "format"))
	f, ok := parseFormat(text)
	switch {
	case !exists && (os.IsNotExist(err) || f == plainFormat && dd.cipher != nil):
		// Until something is stored, a directory can still become an encrypted one.
		return dd.writeFormat(false)
	case os.IsNotExist(err):
		return dd.doubtAll("the \"format\" file is missing")
	case err != nil:
		return err
	case !ok:
		return dd.doubtAll(fmt.Sprintf("the \"format\" file is corrupt: %.40q", text))
	case f == dd.format(f.extended()):
		dd.extended.Store(f.extended())
		return nil
	case f.encrypted(): // its first start was interrupted
		return encryption.KeyErrorf("the store is encrypted, and no key file is given: pass --encryption-key-file")
	}
	return fmt.Errorf("the store has format %d, and this program reads 1 to %d: run the version that wrote it", f, newestFormat)
}

func (dd *dataDir) upgradeFormat() error {
	dd.upgrading.Lock()
	defer dd.upgrading.Unlock()
	if dd.extended.Load() {
		return nil
	}
	if err := dd.writeFormat(true); err != nil {
		return fmt.Errorf("upgrade the store's format: %w", err)
	}
	dd.extended.Store(true)
	dd.opt.Log.Info("store format upgraded: earlier releases no longer open this directory", "format", int(dd.format(true)))
	return nil
}

// UpgradeFormat makes releases that read only formats 1 and 2 refuse the store and its later
// backups. Call it before a write that they would misread. Only the first call waits for the disk.
func (s *Store) UpgradeFormat() error { return s.dir.upgradeFormat() }
