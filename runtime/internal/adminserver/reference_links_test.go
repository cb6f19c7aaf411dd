package adminserver

import "github.com/sluicehq/sluice/internal/cluster/linkapi"

var _ = describe(func() map[string]routeDoc {
	docs := map[string]routeDoc{
		"GET /api/v1/links": {summary: "The [cluster links](../operate/links.md), without their partitions.", response: []linkapi.LinkStatus{}},
		"GET /api/v1/link":  {summary: "One link with its partitions.", query: "`name`: the link", response: linkapi.LinkStatus{}, errors: "404 no such link"},
	}
	for verb, summary := range map[string]string{
		"plan":          "What a link with these settings would copy. It changes nothing.",
		"create":        "Creates a link and its first mirror topics.",
		"update":        "Replaces all settings of a link. Its `config` stays if none is given and `from` is the same.",
		"verify":        "Compares both sides. Each difference is a problem of the result.",
		"pause":         "Stops copying for now.",
		"resume":        "Goes on after a pause, or ends a rehearsal.",
		"promote":       "Makes the topics writable if the source has stopped and all is copied; otherwise the result has `waiting`.",
		"failover":      "Makes the topics writable without the source. A standby whose primary runs needs `force` or `rehearse`.",
		"reverse":       "Turns the topics that the source has taken over from this cluster into mirrors.",
		"rollback":      "Copies the records since the promotion to the source if the clients here have stopped; otherwise the result has `waiting`.",
		"delete":        "Deletes a link.",
		"allow-standby": "Lets the principal `name` read this cluster's users and topologies through Kafka's protocol.",
		"import":        "One step of `sluice import kafka-logs` or `kafka-users`.",
	} {
		docs["POST /api/v1/link/"+verb] = routeDoc{
			summary: summary, request: linkapi.LinkRequest{}, response: linkapi.LinkResult{},
			errors: "404 no such link; 409 the state of the link, its source or this cluster prevents it; 422 invalid settings",
		}
	}
	return docs
}())
