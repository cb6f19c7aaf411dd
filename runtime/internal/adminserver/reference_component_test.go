package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/diagnostics"
)

var _ = describe(map[string]routeDoc{
	"GET /api/v1/history": {
		summary:  "The last hour of a component, topic or node, summed over all nodes. With `node`, only what that node or host has recorded.",
		query:    "`of`: `topic:NAME`, `node:NAME`, or for a component `topology:NAME:PATH`",
		response: clusterstate.History{}, errors: "400 `of` is missing",
	},
	"GET /api/v1/component": {
		summary:  "A source, channel or sink on all nodes and hosts that run it. With `node`, only on that one.",
		query:    "`topology`: its name, by default any; `path`: such as `agent/a1/sink/k1`",
		response: admin.ComponentView{}, errors: "404 it runs nowhere",
	},
	"GET /api/v1/component/files": {
		summary:  "The files of a `taildir`, `spooldir` or `journald` source on one node or host, and what is unread.",
		query:    "`path`: such as `agent/a1/source/r1`; `limit`: how many files, 100 by default and at most 1,000",
		response: admin.SourceFiles{}, errors: "404 the node does not run it",
	},
	"GET /api/v1/topology/failures": {
		summary: "What fails in each topology on any node or host, grouped by reason. It lists at most 200 topologies, the worst first.",
		query:   "`name`: only this topology", response: []admin.TopologyFailures{},
	},
	"GET /api/v1/component/details": {
		summary:  "A component's settings on one node, secrets masked, and its recent log lines.",
		query:    "`path`: such as `agent/a1/sink/k1`",
		response: diagnostics.ComponentDetails{}, errors: "404 the node does not run it",
	},
	"POST /api/v1/component/pause": {
		summary: "[Pauses](../operate/console.md#pause-and-resume) a source, a sink, or the sinks of a channel, on one node.",
		request: pauseRequest{}, response: struct{}{},
		errors: "404 the node does not run it; 409 it needs `acceptLoss`; 422 a source that could lose events, or a channel without a sink",
	},
	"POST /api/v1/component/resume": {summary: "Ends a pause.", request: componentPath{}, response: struct{}{}, errors: "404 the node does not run it; 422 the sink's channel is paused"},
})
