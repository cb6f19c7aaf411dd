package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// PrintDeadLetters prints the lines of dead-letter files, decrypted with the keys of the
// data directory dir. Without files it prints all of dir's. The node may be running.
func PrintDeadLetters(cmd *cobra.Command, dir string, files []string, unredacted bool) error {
	cipher, err := cipherOf(cmd, dir)
	if err != nil {
		return err
	}
	if len(files) == 0 {
		names, err := fs.Glob(os.DirFS(dir), "dead-letters/*/*.jsonl")
		if err != nil {
			return err
		}
		for _, name := range names {
			files = append(files, filepath.Join(dir, name))
		}
	}
	unreadable, withheld := 0, 0
	for _, path := range files {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		number := 0
		_, err = io.Copy(cmd.OutOrStdout(), encryption.MapLines(f, func(line []byte) []byte {
			number++
			plain, err := cipher.OpenLine(line)
			if err != nil && len(bytes.TrimSpace(line)) > 0 {
				unreadable++
				_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s:%d: skipped: the line is damaged, was cut off by a crash, or is of another data directory\n", path, number)
			}
			if l := deadletter.Decode(plain); !unredacted && l.MayBeUnmasked() {
				withheld++
				return new(l.Withheld()).Line()
			}
			return plain
		}))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	if withheld > 0 {
		cli.Say(cmd.ErrOrStderr(), "the events of %s are withheld, since they may not be masked; --unredacted prints them", plural.Count(withheld, "letter"))
	}
	if unreadable > 0 {
		return &cli.ExitError{Code: cli.ExitDisk}
	}
	return nil
}

// cipherOf returns nil for a data directory that is not encrypted.
func cipherOf(cmd *cobra.Command, dir string) (*encryption.Cipher, error) {
	if err := persistence.CheckMainDirectory(dir); err != nil {
		return nil, err
	}
	if !storedir.Exists(dir) {
		return nil, fmt.Errorf("%s is not a data directory: name the node's --data", dir)
	}
	copies, err := persistence.WrappedKeys(dir)
	if len(copies) == 0 {
		return nil, err
	}
	keys, err := readKeys(cmd)
	if err != nil {
		return nil, err
	}
	cipher, err := copies[0].Unwrap(keys)
	if err != nil {
		return nil, fmt.Errorf("%s is %w", dir, err)
	}
	return cipher, nil
}
