package adminserver

import (
	"maps"
	"reflect"

	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// Package tap's names need their package beside those of other routes.
type (
	tapRequest   tap.Request
	tapOpened    tap.Opened
	tapComponent tap.Component
	tapPage      tap.Page
	tapCounts    tap.Counts
	tapEvent     tap.Event
)

var _ = func() bool {
	maps.Copy(standIns, map[reflect.Type]reflect.Type{
		reflect.TypeFor[tap.Request]():   reflect.TypeFor[tapRequest](),
		reflect.TypeFor[tap.Opened]():    reflect.TypeFor[tapOpened](),
		reflect.TypeFor[tap.Component](): reflect.TypeFor[tapComponent](),
		reflect.TypeFor[tap.Page]():      reflect.TypeFor[tapPage](),
		reflect.TypeFor[tap.Counts]():    reflect.TypeFor[tapCounts](),
		reflect.TypeFor[tap.Event]():     reflect.TypeFor[tapEvent](),
	})
	return true
}()

var _ = describe(map[string]routeDoc{
	"GET /api/v1/tap/components": {
		summary: "The sources, channels and sinks that can be tapped: of all nodes, or of the one that `node` names.", response: admin.TapComponents{},
	},
	"POST /api/v1/tap/open": {
		summary: "Opens a [tap](../operate/live.md#tap) on a component of this node. It ends 15 s after its last poll began.",
		request: tap.Request{}, response: tap.Opened{},
		errors: "400 the filter, side, rate or limit is invalid, or the name is ambiguous; 404 no such component; 429 the node has 8 open taps",
	},
	tapPoll: {
		summary: "Returns a tap's events after a cursor, and its counts. It is not audited; opening the tap is.",
		query: "`id`: the tap; `cursor`: that of the previous answer, or 0; " +
			"`wait`: how long to wait if there is no event, such as 2s, at most 10s",
		response: tap.Page{}, errors: "400 a parameter is invalid; 404 the tap has ended",
	},
	"POST /api/v1/tap/close": {summary: "Ends a tap, if it is open.", request: admin.TapID{}, response: struct{}{}},

	"GET /api/v1/topology/list": {
		summary:  "The topologies of all nodes, by name. One that the cluster stores is listed once, as reported by a node on which it fails, if any.",
		response: TopologyList{},
	},
	"GET /api/v1/topology/definition": {
		summary:  "The files of a topology, with their secrets.",
		query:    "`name`: the topology; `version`: one from its history, by default the deployed one",
		response: admin.TopologySource{}, errors: "400 the version is not a number; 404 no such topology or version",
	},
	"GET /api/v1/topology/examples": {summary: "The example definitions in the binary.", response: []deploy.File{}},
})
