package kafkaclient

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// SkipBrokenBatches has the clients made of c pass over broken batches, with a
// warning on stderr.
func SkipBrokenBatches(cmd *cobra.Command, c *clientprops.Client) (err error) {
	guard := fetchguard.New(func(s fetchguard.Skipped) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), "warning:", s) })
	if c.Options, err = guard.Options(c.Options); err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return nil
}
