package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
)

var _ = describe(map[string]routeDoc{
	"GET /api/v1/cluster/inventory": {
		summary:  "The cluster's lineage, its fence, and a digest of each item that its copies carry.",
		response: admin.Inventory{}, errors: "404 the node serves no topics; 503 the controller or a coordinator does not answer",
	},
})
