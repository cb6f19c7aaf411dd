package validate

import (
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
)

// Loader reads definitions of either form into topologies of the agents that
// are wanted. Without allowExec no command of a configuration is run while it is
// read.
func Loader(allowExec bool, java javaclass.Settings) deploy.Loader {
	return func(d deploy.Definition) (*topologies.Topology, []topologies.Fault) {
		return daemon.Load(d, daemon.LoadOptions{AllowExec: allowExec, Inspect: true, Java: java})
	}
}
