package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
)

var _ = describe(map[string]routeDoc{
	"GET /api/v1/overview": {
		summary: "The whole cluster, from any node: nodes, agents, topics and groups with their rates, the edges between them, and what is failing. " +
			"Rates are per second, over the last 5 to 10 s. A node that does not report within 1 s is marked, and not waited for again until it is quick. " +
			"Callers share a snapshot for about a second; with more than 10,000 partitions and committed offsets, for a second per 10,000.",
		query: "`limit`: how many topics and how many groups to list, 30 by default and 10000 at most; those that agents use come first, then failing and busy ones; " +
			"`filter`: only topics and groups with this in their name, and the groups of those topics; " +
			"`related`: also the topics of the groups, agents and components that match `filter`; " +
			"`merge`: `true` lists the instances of an agent as one, with summed counts and rates, and the worst state, fill and age",
		response: admin.Overview{}, errors: "400 `limit` is out of range",
	},
	"GET /api/v1/actors/list": {
		summary: "A page of the supervision tree, folded by path. With `filter`, `failed` or `sort` it is a flat list of actors.",
		query: "`open`: a path to unfold, repeated for each, by default the top levels and those above the chosen actor; `filter`: a part of the path; `failed`: `true` for actors that have ever failed; " +
			"`sort`: mailbox, restarts, messages or busy, the greatest first; `path`: an actor to describe in `selected`; " +
			"`offset`: the first row, by default that of the page with this actor; `limit`: rows, 100 by default and 1000 at most",
		response: actorPage{}, errors: "400 a parameter is out of range",
	},
})
