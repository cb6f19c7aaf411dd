package adminserver

import "github.com/sluicehq/sluice/runtime/admin"

const rolloutQuery = "; `rollout`: the stages for edge hosts, such as 1,10%,100%; `soak`: how long they must be healthy in each; `failureBudget`: how many hosts or nodes may leave, or fail as before, such as 3 or 10%"

var _ = describe(map[string]routeDoc{
	"GET /api/v1/fleet": {
		summary: "The [edge hosts](../operate/fleet.md) with their ledger, and the newest rollout of each topology. On other routes, `node` also takes a host's name.",
		query:   "`name`: only this host; `selector`: only hosts with such labels; `topology`: only the hosts and the rollout of this one", response: admin.Fleet{},
	},
	"POST /api/v1/fleet/remove":       {summary: "Forgets the host `name`, and cuts it off. The ledger keeps its last counts.", request: admin.Named{}, response: struct{}{}, errors: "404 no such host"},
	"GET /api/v1/fleet/tokens":        {summary: "The join tokens, without their secrets.", response: []admin.JoinToken{}},
	"POST /api/v1/fleet/token/create": {summary: "Creates a join token.", request: admin.JoinTokenRequest{}, response: admin.JoinToken{}, errors: "422 a field is invalid"},
	"POST /api/v1/fleet/token/expire": {summary: "Lets no further host join with the token whose id is `name`.", request: admin.Named{}, response: struct{}{}, errors: "404 no such token"},
	"POST /api/v1/fleet/token/revoke": {summary: "Expires that token, and cuts off its hosts.", request: admin.Named{}, response: struct{}{}, errors: "404 no such token"},
})
