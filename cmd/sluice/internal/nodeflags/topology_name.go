package nodeflags

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// ReadFor is Read for a deployment through c. Unless --as names the topology, it checks the name
// against what is deployed.
func (f *DefinitionFlags) ReadFor(cmd *cobra.Command, c *admin.Client, paths ...string) (deploy.Definition, error) {
	d, err := f.Read(paths...)
	if err != nil {
		return d, err
	}
	d.Paths = absolute(paths)
	base := load.BaseName(paths[0])
	declared := d.DeclaredName()
	if f.name != "" || declared == base {
		return d, nil
	}
	list, err := c.Topologies(cmd.Context())
	if err == nil && !slices.ContainsFunc(list, func(other deploy.Deployed) bool {
		return other.Name == base && (declared != "" || !sameFiles(other.Files, d.Paths))
	}) {
		return d, nil // the list is enough, and reading a definition is audited
	}
	deployed, found, err := definitionOf(cmd.Context(), c, base)
	switch {
	case !found:
		return d, err
	case declared != "":
		keepDeployedName(cmd, &d, deployed, base)
	case slices.Equal(deployed.Files, d.Files):
		d.Paths = deployed.Paths // another checkout is no new version
	case !sameFiles(deployed.Paths, d.Paths) && !related(deployed, d):
		return d, &cli.ExitError{Code: cli.ExitConfig, Err: fmt.Errorf(
			"%s would replace the topology %s, which was deployed from %s and reads or writes something else; "+
				"give it another name with --as NAME or, in YAML, name: NAME; to replace that topology, use --as %[2]s",
			paths[0], base, originOf(deployed))}
	}
	return d, nil
}

func definitionOf(ctx context.Context, c *admin.Client, name string) (_ deploy.Definition, found bool, _ error) {
	source, err := c.TopologySource(ctx, name)
	if errors.Is(err, admin.ErrNotFound) {
		return deploy.Definition{}, false, nil
	}
	return source.Definition, err == nil, err
}

func absolute(paths []string) []string {
	paths = slices.Clone(paths)
	for i, path := range paths {
		if abs, err := filepath.Abs(path); err == nil {
			paths[i] = abs
		}
	}
	return paths
}

// sameFiles compares the first paths, which name the topology. A deployed one may be relative to an unknown directory.
func sameFiles(deployed, next []string) bool {
	if len(deployed) == 0 {
		return false
	}
	path := filepath.Clean(deployed[0])
	return next[0] == path || !filepath.IsAbs(path) && strings.HasSuffix(next[0], string(filepath.Separator)+path)
}

func originOf(d deploy.Definition) string {
	if len(d.Paths) == 0 {
		return "the admin API"
	}
	return d.Paths[0]
}

// related reads both in this process's environment, so a reference that only the node can resolve is the same in both.
func related(deployed, next deploy.Definition) bool {
	var both []*topologies.Topology
	for _, d := range []deploy.Definition{deployed, next} {
		d.Lenient = true
		files, options := d.Inputs(false)
		t, _, err := load.Read(files, load.Options{Options: options})
		if err != nil {
			return false
		}
		both = append(both, t)
	}
	return agent.Related(both[0], both[1])
}
