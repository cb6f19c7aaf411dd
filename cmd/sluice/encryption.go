package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func newEncryption() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "encryption",
		Short: "Create and rotate the keys for encryption at rest",
		Long: `A node that is started with --encryption-key-file on a new data directory encrypts its
records, state, dead letters, staged files and backups. These commands manage that file.`,
		Example: `  sluice encryption init /etc/sluice/keys
  sluice encryption status /etc/sluice/keys /var/lib/sluice`,
	}
	cmd.AddCommand(newEncryptionInit(), newEncryptionRotate(), newEncryptionStatus(), newEncryptionRetire(), newEncryptionDeadLetters())
	return cmd
}

func newEncryptionInit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "init KEYFILE",
		Short: "Create a key file",
		Long: `Creates KEYFILE with one random 256-bit key and mode 600. Put it on another volume than the
data directory, and keep a copy: without it the data and its backups cannot be read.

With --from-flume it holds the keys that the encryption.* properties of a Flume configuration
name instead. That is how check, repair and restore get the keys of such an agent.`,
		Example: `  sluice encryption init /etc/sluice/keys
  sluice encryption init /etc/sluice/keys --from-flume flume.conf -n a1`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	conf := cmd.Flags().String("from-flume", "", "copy the keys from the Java key store that this configuration names")
	name := cmd.Flags().StringP("name", "n", "", "with --from-flume: only the keys of this agent")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		var keys *encryption.Keyring
		if *conf != "" {
			keys, err = flumeKeys(*conf, *name)
		} else if *name != "" {
			err = &cli.UsageError{Err: errors.New("--name needs --from-flume")}
		}
		if err != nil {
			return err
		}
		return datadir.InitKeyFile(cmd, *form, args[0], keys)
	}
	return cmd
}

func flumeKeys(path, name string) (*encryption.Keyring, error) {
	def, err := deploy.ReadDefinition(deploy.Definition{Agent: name}, path)
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	t, faults := daemon.Load(def, daemon.LoadOptions{Inspect: true})
	if t == nil {
		return nil, &deploy.ConfigError{Faults: faults}
	}
	keys, err := agent.EncryptionKeys(t.Agents)
	if keys == nil && err == nil {
		err = encryption.KeyErrorf("%s has no file channel with encryption.* properties", path)
	}
	return keys, err
}

func newEncryptionRotate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rotate KEYFILE",
		Short: "Add a new key and make it the active one",
		Long: `Adds a random key to KEYFILE and makes it active. A running node switches to it within
seconds, a stopped one at its next start. Its data directory then needs only the new key;
records are not rewritten. Older backups still need the key that was active when they were taken.`,
		Example: `  sluice encryption rotate /etc/sluice/keys
  sluice encryption rotate node.keys`,
		Args: cobra.ExactArgs(1),
	}
	form := cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return datadir.RotateKeyFile(cmd, *form, args[0]) }
	return cmd
}

func newEncryptionStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status KEYFILE [DIR|BACKUP...]",
		Short: "List the keys, and which data directories and backups need each",
		Long: `Lists the ids of the keys in KEYFILE, and for each which of the named data directories and
backup files need it. Nodes may be running. It exits with 78 if a needed key is missing.`,
		Example: `  sluice encryption status /etc/sluice/keys /var/lib/sluice
  sluice encryption status /etc/sluice/keys /backups/*.backup -o json`,
		Args: cobra.MinimumNArgs(1),
	}
	form := cli.WithOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return datadir.KeyStatus(cmd, *form, args[0], args[1:]) }
	return cmd
}

func newEncryptionRetire() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "retire KEYFILE ID [DIR|BACKUP...]",
		Short: "Remove a key that nothing needs any more",
		Long: `Removes the key ID from KEYFILE, unless it is active or one of the named data directories and
backup files needs it. Name all that use this key file: whatever else needs the key cannot
be read afterwards.`,
		Example: `  sluice encryption retire /etc/sluice/keys 20260101-1f0e9a3c /var/lib/sluice /backups/*.backup
  sluice encryption retire /etc/sluice/keys 20260101-1f0e9a3c --force`,
		Args: cobra.MinimumNArgs(2),
	}
	form := cli.WithOutput(cmd)
	force := cmd.Flags().Bool("force", false, "remove the key although no data directory or backup is named")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 && !*force {
			return &cli.UsageError{Err: fmt.Errorf("name the data directories and backups that use this key file, so that they are checked, or pass --force\n%s", cli.Hint(cmd))}
		}
		return datadir.RetireKey(cmd, *form, args[0], args[1], args[2:])
	}
	return cmd
}

func newEncryptionDeadLetters() *cobra.Command {
	var unredacted bool
	cmd := &cobra.Command{
		Use:   "dead-letters DIR [FILE...]",
		Short: "Print the decrypted dead letters of a data directory",
		Long: `Prints the dead letters of the data directory DIR as JSON lines: all of them, or those in the
named files. The node may be running. A line that cannot be decrypted is reported and
skipped, and the exit code is then 74.`,
		Example: `  sluice encryption dead-letters /var/lib/sluice --encryption-key-file /etc/sluice/keys
  sluice encryption dead-letters data data/dead-letters/a1/k1.jsonl --encryption-key-file keys`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return datadir.PrintDeadLetters(cmd, storedir.Follow(args[0]), args[1:], unredacted)
		},
	}
	cmd.Flags().BoolVar(&unredacted, "unredacted", false, "also print events that have not passed their source's masking")
	cli.WithOutput(cmd, "json") // dead letters are JSON lines
	datadir.WithKeyFile(cmd)
	return cmd
}
