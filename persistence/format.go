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
	packedFormat
	packedEncryptedFormat

	newestFormat = packedEncryptedFormat
)

func (f storeFormat) known() bool     { return f >= plainFormat && f <= newestFormat }
func (f storeFormat) encrypted() bool { return f.known() && f%2 == 0 }

// plain is the format that differs from f at most by not being encrypted.
func (f storeFormat) plain() storeFormat { return f - storeFormat(btoi(f.encrypted())) }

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

// format is what the plain format is in this store.
func (dd *dataDir) format(plain storeFormat) storeFormat {
	return max(plain, plainFormat) + storeFormat(btoi(dd.cipher != nil))
}

// has reports whether the store has at least this plain format.
func (dd *dataDir) has(plain storeFormat) bool { return storeFormat(dd.plain.Load()) >= plain }

func (dd *dataDir) writeFormat(plain storeFormat) error {
	return dd.writeFile("format", []byte(dd.format(plain).line()))
}

// checkFormat reads the version; a new store gets it.
func (dd *dataDir) checkFormat(exists bool) error {
	text, err := os.ReadFile(filepath.Join(dd.path, "format"))
	f, ok := parseFormat(text)
	switch {
	case !exists && (os.IsNotExist(err) || f == plainFormat && dd.cipher != nil):
		// Until something is stored, a directory can still become an encrypted one.
		return dd.writeFormat(plainFormat)
	case os.IsNotExist(err):
		return dd.doubtAll("the \"format\" file is missing")
	case err != nil:
		return err
	case !ok:
		return dd.doubtAll(fmt.Sprintf("the \"format\" file is corrupt: %.40q", text))
	case f.known() && f == dd.format(f.plain()):
		dd.plain.Store(int32(f.plain()))
		return nil
	case f.encrypted(): // its first start was interrupted
		return encryption.KeyErrorf("the store is encrypted, and no key file is given: pass --encryption-key-file")
	}
	return fmt.Errorf("the store has format %d, and this program reads 1 to %d: run the version that wrote it", f, newestFormat)
}

func (dd *dataDir) upgradeFormat(to storeFormat) error {
	dd.upgrading.Lock()
	defer dd.upgrading.Unlock()
	if dd.has(to) {
		return nil
	}
	if err := dd.writeFormat(to); err != nil {
		return fmt.Errorf("upgrade the store's format: %w", err)
	}
	dd.plain.Store(int32(to))
	dd.opt.Log.Info("store format upgraded: earlier releases no longer open this directory", "format", int(dd.format(to)))
	return nil
}

// UpgradeFormat makes releases that read only formats 1 and 2 refuse the store and its later
// backups. Call it before a write that they would misread. Only the first call waits for the disk.
func (s *Store) UpgradeFormat() error { return s.dir.upgradeFormat(extendedFormat) }
