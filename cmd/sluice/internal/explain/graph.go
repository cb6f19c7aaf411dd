package explain

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// Edge is one way of events, for scripts.
type Edge struct {
	Agent string `json:"agent"`
	From  string `json:"from"`
	To    string `json:"to"`
}

func Edges(t *topologies.Topology) []Edge {
	edges := []Edge{}
	for _, a := range t.Agents {
		for _, s := range a.Sources {
			for _, c := range s.Channels {
				edges = append(edges, Edge{a.Name, "source/" + s.Name, "channel/" + c})
			}
		}
		for _, k := range a.Sinks {
			for _, c := range k.Channels {
				edges = append(edges, Edge{a.Name, "channel/" + c, "sink/" + k.Name})
			}
		}
	}
	return edges
}

// ReadTopology reads files for commands that only look at them.
func ReadTopology(cmd *cobra.Command, sys map[string]string, paths ...string) (*topologies.Topology, error) {
	d, err := deploy.ReadDefinition(deploy.Definition{Lenient: true, Properties: sys}, paths...)
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	t, faults := validate.Loader(false, cli.Java(cmd, sys))(d)
	if t == nil || len(t.Agents) == 0 {
		return nil, &deploy.ConfigError{Faults: faults, Why: fmt.Sprintf("%s: no valid agent to show; see sluice validate", d.Name)}
	}
	if n, _, _ := cli.CountFaults(faults); n > 0 {
		_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "note: %s; see: sluice validate\n", plural.Count(n, "error"))
	}
	return t, nil
}
