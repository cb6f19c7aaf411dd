package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// CurrentFormat is the number that this program writes. It reads all from 1 up to it.
const CurrentFormat = 9

// The file "format" holds only a number, in a line that never changes its shape: a program takes any
// other line for damage, and would offer to repair a store that it cannot read. The rest is in FormatStateFile.
const (
	formatFile = "format"
	// FormatStateFile says whether the store is encrypted, and how far it is migrated.
	FormatStateFile = "format.state"
)

// The words for encryption in FormatStateFile.
const (
	plainWord     = "plain"
	encryptedWord = "encrypted"
)

// Format is what the two files say.
type Format struct {
	Number int
	// Encryption is plainWord or encryptedWord. It is empty if FormatStateFile is missing or damaged.
	// That loses nothing: the key files then decide, and the steps of the migration run again.
	Encryption string
	// Steps is how many steps of the migration are finished.
	Steps int
}

// IsCurrent reports whether both files are intact and of CurrentFormat. Steps may remain.
func (f Format) IsCurrent() bool { return f.Number == CurrentFormat && f.Encryption != "" }

// numberLine has a checksum, which tells another number from a flipped bit.
func (f Format) numberLine() string { return checksum.Line(fmt.Sprintf("sluice store %d", f.Number)) }

func (f Format) stateLine() string {
	return checksum.Line(fmt.Sprintf("sluice store %s steps %d", f.Encryption, f.Steps))
}

var errCorruptFormat = errors.New(`the "format" file is corrupt`)

// readFormat fails with fs.ErrNotExist or errCorruptFormat if there is no number.
func readFormat(dir string) (Format, error) {
	text, err := os.ReadFile(filepath.Join(dir, formatFile))
	if err != nil {
		return Format{}, err
	}
	var f Format
	if _, err := fmt.Sscanf(string(text), "sluice store %d", &f.Number); err != nil || string(text) != f.numberLine() {
		return Format{}, fmt.Errorf("%w: %.40q", errCorruptFormat, text)
	}
	if f.Number != CurrentFormat {
		return upgradeFormat(f.Number), nil
	}
	text, _ = os.ReadFile(filepath.Join(dir, FormatStateFile)) // see Format.Encryption
	if _, err := fmt.Sscanf(string(text), "sluice store %s steps %d", &f.Encryption, &f.Steps); err != nil || string(text) != f.stateLine() {
		return Format{Number: f.Number}, nil
	}
	return f, nil
}

// KnownFormat reports whether this program reads the format with that number.
func KnownFormat(number int) bool { return number >= 1 && number <= CurrentFormat }

// CheckFormat sets dd.Format, and refuses a store that this program cannot read. It writes nothing.
func (dd *Dir) CheckFormat(exists bool) (err error) {
	dd.Format, err = readFormat(dd.Path)
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && !exists:
		return nil
	case missing:
		return dd.DamagedStore(`the "format" file is missing`)
	case errors.Is(err, errCorruptFormat):
		return dd.DamagedStore(err.Error())
	case err != nil:
		return err
	case !KnownFormat(dd.Format.Number):
		return fmt.Errorf("the store has format %d, and this program reads 1 to %d: run the version that wrote it", dd.Format.Number, CurrentFormat)
	case dd.Format.Encryption == encryptedWord && dd.Cipher == nil: // its first start ended before it wrote the keys
		return encryption.KeyErrorf("the store is encrypted, and no key file is given: pass --encryption-key-file")
	}
	return nil
}

// WriteFormat durably gives the store CurrentFormat, with so many steps finished. The number
// follows the state, so a kill between the two leaves the store what it was.
func (dd *Dir) WriteFormat(steps int) error {
	f := Format{Number: CurrentFormat, Encryption: plainWord, Steps: steps}
	if dd.Cipher != nil {
		f.Encryption = encryptedWord
	}
	if err := dd.replaceFile(FormatStateFile, dd.FormatStateTemp(steps), []byte(f.stateLine())); err != nil {
		return err
	}
	if dd.Format.Number != f.Number {
		if err := dd.writeFile(formatFile, []byte(f.numberLine())); err != nil {
			return err
		}
	}
	dd.Format = f
	return nil
}

// FormatStateTemp is the temporary file through which a count of steps is written. Each count has
// its own, so that a test can kill a process at any step by watching a path.
func (dd *Dir) FormatStateTemp(steps int) string {
	return filepath.Join(dd.Path, fmt.Sprintf("%s.%d.new", FormatStateFile, steps))
}
