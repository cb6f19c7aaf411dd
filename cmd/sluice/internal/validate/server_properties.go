package validate

import (
	"os"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// ServerProperties judges a Kafka node's file as sluice serve would in this environment.
func ServerProperties(path string, properties map[string]string) (*config.ServerProperties, error) {
	report, err := daemon.CheckServerProperties(config.Input{Environ: os.Environ(), Flags: map[string]string{"server-properties": path}, Properties: properties})
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return report, nil
}
