package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/backup"
	"github.com/sluicehq/sluice/runtime/config"
)

// InitKeyFile creates a key file with keys, or with one new key if keys is nil.
func InitKeyFile(cmd *cobra.Command, form, path string, keys *encryption.Keyring) error {
	if keys == nil {
		keys = encryption.NewKeyring(path)
		if err := keys.Generate(); err != nil {
			return err
		}
	}
	if err := encryption.CreateKeyFile(path, keys); err != nil {
		return err
	}
	err := cli.Report(cmd.OutOrStdout(), form, map[string]string{"file": path, "active": keys.Active()}, "created %s; the active key is %s\n", path, keys.Active())
	_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "start the node with --encryption-key-file %s, and keep a copy of the file elsewhere: without it the data and its backups cannot be read\n", path)
	return err
}

// RotateKeyFile adds a key to a key file and makes it active.
func RotateKeyFile(cmd *cobra.Command, form, path string) error {
	var previous, active string
	err := encryption.EditKeyFile(path, func(keys *encryption.Keyring) error {
		previous = keys.Active()
		err := keys.Generate()
		active = keys.Active()
		return err
	})
	if err != nil {
		return err
	}
	err = cli.Report(cmd.OutOrStdout(), form, map[string]string{"file": path, "active": active, "previous": previous}, "the active key of %s is now %s; it was %s\n", path, active, previous)
	_, _ = fmt.Fprintln(cmd.ErrOrStderr(), "update your copy of the file. A running node switches within seconds, a stopped one at its next start; sluice encryption status shows it")
	return err
}

// RetireKey removes a key from a key file unless one of the data directories and backups
// in users needs it.
func RetireKey(cmd *cobra.Command, form, path, id string, users []string) error {
	err := encryption.EditKeyFile(path, func(keys *encryption.Keyring) error {
		if err := keys.Remove(id); err != nil {
			return err
		}
		for _, user := range users {
			ids, err := neededKeys(user)
			if err != nil {
				return err
			}
			if slices.Contains(ids, id) {
				return encryption.KeyErrorf("%s still needs key %s: start its node with this key file first, or, for a backup, delete it; nothing was changed", user, id)
			}
			if ids, err = tierstore.NeededKeys(user); err != nil {
				return err
			}
			if slices.Contains(ids, id) {
				return encryption.KeyErrorf("the tier of %s still needs key %s: its catalog is written again once the controller has the new key and reaches the tier; nothing was changed", user, id)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return cli.Report(cmd.OutOrStdout(), form, map[string]string{"file": path, "removed": id}, "removed key %s from %s\n", id, path)
}

// neededKeys returns the ids of the keys that a data directory or a backup needs: none if
// it is not encrypted, and two while a rotation is incomplete.
func neededKeys(path string) (ids []string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read only
	if info, err := f.Stat(); err != nil || !info.IsDir() {
		id, err := backup.KeyID(f)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return strings.Fields(id), nil
	}
	if err := persistence.CheckMainDirectory(path); err != nil {
		return nil, err
	}
	if !storedir.Exists(path) {
		return nil, fmt.Errorf("%s is not a data directory: name a node's --data, or a backup file", path)
	}
	copies, err := persistence.WrappedKeys(path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for _, w := range copies {
		ids = append(ids, w.KeyID)
	}
	return slices.Compact(ids), nil
}

type keyJSON struct {
	ID       string   `json:"id"`
	State    string   `json:"state"` // active, inactive or missing
	NeededBy []string `json:"neededBy"`
}

type keyStatusJSON struct {
	Keys        []keyJSON `json:"keys"`
	Unencrypted []string  `json:"unencrypted"`
}

// KeyStatus lists the keys of a key file, and which of users need each.
func KeyStatus(cmd *cobra.Command, form, path string, users []string) error {
	status, err := keyStatus(path, users)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, k := range status.Keys {
		rows = append(rows, []string{k.ID, k.State, strings.Join(k.NeededBy, ", ")})
	}
	if len(status.Unencrypted) > 0 {
		rows = append(rows, []string{"-", "not encrypted", strings.Join(status.Unencrypted, ", ")})
	}
	err = cli.TableOrJSON(cmd.OutOrStdout(), form, status, "KEY STATE NEEDED-BY", rows)
	for _, k := range status.Keys {
		if k.State == "missing" {
			err = errors.Join(err, encryption.KeyErrorf("%s does not have key %s, which %s needs", path, k.ID, k.NeededBy[0]))
		}
	}
	return err
}

func keyStatus(path string, users []string) (keyStatusJSON, error) {
	status := keyStatusJSON{Unencrypted: []string{}}
	keys, err := encryption.ReadKeyFile(path)
	if err != nil {
		return status, err
	}
	for _, id := range keys.IDs() {
		k := keyJSON{ID: id, State: "inactive", NeededBy: []string{}}
		if id == keys.Active() {
			k.State = "active"
		}
		status.Keys = append(status.Keys, k)
	}
	for _, user := range users {
		ids, err := neededKeys(user)
		if err != nil {
			return status, err
		}
		if len(ids) == 0 {
			status.Unencrypted = append(status.Unencrypted, user)
		}
		for _, id := range ids {
			i := slices.IndexFunc(status.Keys, func(k keyJSON) bool { return k.ID == id })
			if i < 0 {
				i, status.Keys = len(status.Keys), append(status.Keys, keyJSON{ID: id, State: "missing"})
			}
			status.Keys[i].NeededBy = append(status.Keys[i].NeededBy, user)
		}
	}
	return status, nil
}

const keyFileFlag = "encryption-key-file"

// WithKeyFile gives a command of this package the flag that names the key file.
func WithKeyFile(cmd *cobra.Command) {
	cmd.Flags().String(keyFileFlag, "", "key file, for encrypted data ("+config.Variable(keyFileFlag)+")")
}

func keyFile(cmd *cobra.Command) string {
	path, _ := cmd.Flags().GetString(keyFileFlag) // "" without the flag
	return cmp.Or(path, os.Getenv(config.Variable(keyFileFlag)))
}

// readKeys returns nil if no key file is given.
func readKeys(cmd *cobra.Command) (*encryption.Keyring, error) {
	if keyFile(cmd) == "" {
		return nil, nil
	}
	return encryption.ReadKeyFile(keyFile(cmd))
}

// storeOptions has keys only if the store in dir is encrypted, so that the environment
// can name a key file while an unencrypted store is checked or backed up.
func storeOptions(cmd *cobra.Command, dir string) (persistence.Options, error) {
	o := persistence.Options{Log: cli.NewLogger(cmd.ErrOrStderr(), "warn"), MainDiskLogs: broker.MainDiskLogs()}
	o.Disks, _ = cmd.Flags().GetStringSlice(diskFlag) // none without the flag
	wrapped, err := persistence.WrappedKeys(dir)
	if len(wrapped) > 0 {
		o.Keys, err = readKeys(cmd)
	}
	return o, err
}
