package adminserver

import "github.com/sluicehq/sluice/runtime/admin"

var _ = describe(map[string]routeDoc{
	"POST /api/v1/table/merge": {
		summary: "Starts to [merge second columns](../pipelines/tables.md#merge-a-second-column) in the tables of a sink on one node or host. " +
			"The merge goes on without its client. While one of that column runs, the answer is that one.",
		request: admin.TableColumn{}, response: admin.TableMerge{},
		errors: "400 the column is missing; 404 the node does not have the sink; 409 the sink is paused, is not running, or merges another column",
	},
	"GET /api/v1/table/merge": {
		summary: "The progress of a merge. A sink remembers its last 16 until it is deployed again or its node restarts.",
		query:   "`agent`, `sink`: their names; `id`: the merge", response: admin.TableMerge{}, errors: "404 no such merge",
	},
})
