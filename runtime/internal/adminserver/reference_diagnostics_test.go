package adminserver

import (
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
)

const diagnosticsErrors = "404 the node is embedded without `runtime/daemon`"

var _ = describe(map[string]routeDoc{
	"GET /api/v1/debug/settings": {
		summary: "The settings that the node was started with, secrets masked, and its build.", response: diagnostics.NodeSettings{}, errors: diagnosticsErrors,
	},
	"GET /api/v1/debug/definitions": {
		summary: "The files of the topologies that this node runs, secrets masked.", response: []deploy.Definition{},
	},
	"GET /api/v1/debug/log": {
		summary:  "The last 1 MiB of the node's log, without events. See [debug bundles](../operate/monitoring.md#debug-bundles).",
		response: diagnostics.RecentLog{}, errors: diagnosticsErrors,
	},
})
