package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	commandConfigFlag     = "command-config"
	commandConfigVariable = "SLUICE_COMMAND_CONFIG"
)

// WithCommandConfig gives cmd the flag --command-config, unless it has it: some commands
// use both Kafka's protocol and the admin API.
func WithCommandConfig(cmd *cobra.Command) {
	if cmd.Flags().Lookup(commandConfigFlag) == nil {
		cmd.Flags().String(commandConfigFlag, "", "file of Kafka client properties, with the TLS and SASL settings ("+commandConfigVariable+")")
	}
}

// CommandConfig returns the path of the client properties file, or "" if there is none.
// fromFlag is false if the environment names it.
func CommandConfig(cmd *cobra.Command) (path string, fromFlag bool) {
	if flag := cmd.Flags().Lookup(commandConfigFlag); flag != nil && flag.Changed {
		return flag.Value.String(), true
	}
	return os.Getenv(commandConfigVariable), false
}

// ReadClientProperties reads a file of Kafka client properties, and warns on stderr of
// trailing comments and invisible characters.
func ReadClientProperties(cmd *cobra.Command, path string, side clientprops.Side) ([]clientprops.Setting, error) {
	settings, err := clientprops.ReadFile(path, side)
	for _, s := range settings {
		if warning := s.Warning(); warning != "" {
			cmd.PrintErrln("warning:", warning)
		}
	}
	return settings, err
}
