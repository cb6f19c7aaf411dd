package nodeflags

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/runtime/deploy"
)

// keepDeployedName names d base, the name of its file, if deployed runs under that name and declares
// the same name as d. Earlier releases ignored the declared name, and two names would be two topologies.
func keepDeployedName(cmd *cobra.Command, d *deploy.Definition, deployed deploy.Definition, base string) {
	if declared := d.DeclaredName(); deployed.DeclaredName() == declared {
		cmd.PrintErrf("note: %s is deployed as %s, and keeps that name; to rename it, run sluice undeploy %[2]s and deploy it again\n", declared, base)
		d.Name = base
	}
}
