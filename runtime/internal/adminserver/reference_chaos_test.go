package adminserver

import (
	"maps"
	"reflect"

	"github.com/sluicehq/sluice/internal/chaos"
)

// The API has a Fault and a Status already.
type (
	chaosFault  chaos.Fault
	chaosRecord chaos.Record
	chaosStatus chaos.Status
	activeFault chaos.Active
)

var _ = func() bool {
	maps.Copy(standIns, map[reflect.Type]reflect.Type{
		reflect.TypeFor[chaos.Fault]():  reflect.TypeFor[chaosFault](),
		reflect.TypeFor[chaos.Record](): reflect.TypeFor[chaosRecord](),
		reflect.TypeFor[chaos.Status](): reflect.TypeFor[chaosStatus](),
		reflect.TypeFor[chaos.Active](): reflect.TypeFor[activeFault](),
	})
	return true
}()

const chaosRefused = "403 a node was started without `--allow-chaos`"

var _ = describe(map[string]routeDoc{
	"GET /api/v1/chaos": {
		summary:  "The [injected faults](../operate/chaos.md) that are in effect in the cluster. It works across a partition that is one of them.",
		response: chaos.Status{},
	},
	"POST /api/v1/chaos/inject": {
		summary: "Starts a fault on all the nodes that it concerns, or on none. It heals by itself when its time is up.",
		request: chaos.Fault{}, response: chaos.Active{},
		errors: "400 the fault is invalid; " + chaosRefused + "; 404 no such actor; 409 the same fault is active already, or `corrupt-record` would destroy the last copy",
	},
	"POST /api/v1/chaos/heal": {
		summary: "Ends one fault, or all. It reaches a killed or paused node only on the machine of the node that is asked.",
		request: chaos.HealRequest{}, response: chaos.HealResult{}, errors: chaosRefused + "; 404 no such fault",
	},
})
