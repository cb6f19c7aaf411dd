package datadir

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/config"
)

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
