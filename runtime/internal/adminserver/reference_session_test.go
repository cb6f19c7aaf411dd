package adminserver

var _ = describe(map[string]routeDoc{
	"GET /api/v1/session": {summary: "Who the caller is, and how to log in. Wrong credentials count as none.", response: session{}},
	"POST /api/v1/login": {
		summary: "Opens a [session](../secure/admin-access.md#sessions) on this node, for a user with a role.",
		request: credentials{}, response: sessionToken{}, errors: "401 wrong credentials; 403 the user has no role, or the node has no users",
	},
	"POST /api/v1/logout": {summary: "Ends the session that the request is sent with.", request: struct{}{}, response: struct{}{}},
})
