package adminserver

import "github.com/sluicehq/sluice/runtime/admin"

var _ = describe(map[string]routeDoc{
	"GET /api/v1/disks": {summary: "The disks of all nodes.", query: "`local`: `true` lists only this node's", response: admin.DiskList{}},
	"POST /api/v1/disk/drain": {
		summary: "Starts to move all segments off a data disk of this node. It is empty when its `replicas` is 0.",
		request: admin.DrainDisk{}, response: struct{}{}, errors: "404 no such disk; 409 it is the main disk, or offline",
	},
	"POST /api/v1/disk/replace": {
		summary: "Has this node take an empty directory at the path of an offline disk for a new disk, at its next start.",
		request: admin.ReplaceDisk{}, response: struct{}{}, errors: "404 no such disk; 409 it is not offline",
	},
	"POST /api/v1/disk/remove": {
		summary: "Has this node forget an empty data disk.",
		request: admin.RemoveDisk{}, response: struct{}{}, errors: "404 no such disk; 409 it is the main disk, or has segments",
	},
})
