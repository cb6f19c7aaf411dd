package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// routeDoc describes a route for docs/reference/http-api.md.
type routeDoc struct {
	summary  string
	query    string // its parameters
	request  any    // a value of the JSON body's type
	response any    // likewise, or a string for what is not JSON
	errors   string // besides those of every route
}

const (
	definitionErrors = "422 the definition is invalid or conflicts with another topology, and `faults` says where"
	clusterErrors    = "404 the node has no broker; 503 it is starting"
	changeErrors     = "404 no such node or topic, or the node has no broker; 422 the controller refused the change; 503 the node is starting"
	chaosErrors      = "403 the node was started without `--allow-chaos`; 404 no such actor"
	profileErrors    = "403 the client is on another machine"
)

var routeDocs = map[string]routeDoc{
	"GET /livez": {
		summary:  "Liveness probe: fails only if a restart would help. See [health](../operate/operations.md#health).",
		response: "`ok` as text", errors: "503 an actor is FAILED, or has been stuck for a minute",
	},
	"GET /readyz": {
		summary:  "Readiness probe: whether the node serves and everything deployed runs. See [readiness](../pipelines/readiness.md).",
		query:    "`verbose`: answer with the JSON below; without it the answer is one line of text",
		response: admin.Readiness{}, errors: "503 not ready, with the same kind of body",
	},
	"GET /readyz/broker": {
		summary:  "Readiness probe for rolling restarts: whether the node serves Kafka clients, and its replicas have caught up since it started. Agents and a full disk do not count.",
		response: "`ok` as text", errors: "503 not ready; a reader is told why",
	},
	"GET /metrics":           {summary: "The node's [metrics](metrics.md).", response: "Prometheus text format"},
	"GET /api/v1/status":     {summary: "A snapshot of the node: store, topologies, agents with their counters, and topics.", response: admin.Status{}},
	"GET /api/v1/topologies": {summary: "The deployed topologies, by name.", response: []deploy.Deployed{}},
	"POST /api/v1/plan": {
		summary: "Validates a definition and says what deploying it would change. Changes nothing.",
		request: deploy.Definition{}, response: admin.Outcome{}, errors: definitionErrors,
	},
	"POST /api/v1/deploy": {
		summary: "Deploys a definition, or a new version of it, to the cluster. Without `wait`, it returns when this node has applied its share, after 30 s at most. " +
			"If it fails, the previous version is restored.",
		query:   "`ifRevision`: deploy only over this revision of the topology, or only if it is new with none; " + waitQuery + rolloutQuery,
		request: deploy.Definition{}, response: admin.Outcome{}, errors: "409 another revision is deployed; " + definitionErrors + "; 503 the node is starting or stopping",
	},
	"POST /api/v1/undeploy": {
		summary: "Stops and forgets the topology `name`. Its topics and the events in its durable channels stay.",
		request: admin.Named{}, response: struct{}{}, errors: "404 no such topology",
	},
	"POST /api/v1/scale/sink": {
		summary: "Sets how many instances of a sink run.", request: admin.Sinks{}, response: struct{}{},
		errors: "404 no such agent; 500 the sink cannot be scaled, or its topology was not deployed over the API",
	},
	"POST /api/v1/topology/rollback": {
		summary: "Redeploys an earlier version of a topology as its newest, and restores its topics' configs.", query: waitQuery + rolloutQuery,
		request: admin.Back{}, response: deploy.RolledBack{}, errors: "404 no such topology; 422 that version cannot run; 500 there is no such version",
	},
	"POST /api/v1/topology/rollback/plan": {
		summary: "Says what that rollback would change, and what it cannot restore. Changes nothing.",
		request: admin.Back{}, response: deploy.RolledBack{}, errors: "404 no such topology; 422 that version cannot run; 500 there is no such version",
	},
	"GET /api/v1/topology/history": {
		summary: "The recent versions of a topology, oldest first.", query: "`name`: the topology",
		response: []deploy.Version{}, errors: "404 no such topology; 500 the node has no broker",
	},
	"POST /api/v1/reload": {
		summary: "Rereads and redeploys the files of the topology `name`, which the node was started with.",
		request: admin.Named{}, response: admin.Outcome{},
		errors: "404 no such topology; " + definitionErrors + "; 500 it was deployed over the API, or a file cannot be read",
	},
	"GET /api/v1/actors": {summary: "The supervision tree.", response: admin.ActorNode{}},
	"GET /api/v1/actor": {
		summary: "One actor and its children.", query: "`path`: the actor's full path, such as `agent/a1/sink/k1`",
		response: admin.ActorNode{}, errors: "404 no such actor",
	},
	"POST /api/v1/actor/restart": {
		summary: "Restarts the actor whose path is `name`, even one that its supervisor has stopped retrying.",
		request: admin.Named{}, response: struct{}{}, errors: chaosErrors,
	},
	"POST /api/v1/actor/kill": {
		summary: "Makes the actor whose path is `name` fail, so that its supervisor reacts.",
		request: admin.Named{}, response: struct{}{}, errors: chaosErrors,
	},
	"GET /api/v1/acl/check": {
		summary:  "How this node would decide a Kafka request, and by which [ACL](../secure/acls.md).",
		query:    "`principal`, `host`, `operation` (`READ`), `type` (`TOPIC`) and `name`",
		response: admin.ACLDecision{}, errors: "400 a parameter is missing or unknown; 503 the node is starting",
	},
	"GET /api/v1/cluster": {
		summary: "The cluster as this node sees it.", response: admin.ClusterStatus{}, errors: clusterErrors,
		query: "`confirm`: if all nodes seem up and in sync, ask each of them, for 6 s at most",
	},
	"GET /api/v1/cluster/quorum": {
		summary: "The metadata quorum as its leader sees it.", response: Quorum{}, errors: "404 the node has no broker; 503 the quorum has no leader",
	},
	"POST /api/v1/cluster/drain": {
		summary: "Starts to move leadership off a node, or to remove the node, or cancels that. `GET /api/v1/cluster` shows the progress. A node with dead letters or `stranded` events needs `abandon`. Without it the request is refused. Stopping agents can add some: check the removed node's status before deleting its data.",
		request: admin.DrainNode{}, response: struct{}{}, errors: changeErrors,
	},
	"POST /api/v1/cluster/move": {summary: "Starts or cancels partition reassignments.", request: []admin.Move{}, response: struct{}{}, errors: changeErrors},
	"POST /api/v1/cluster/balance": {
		summary: "Evens out only the counts of replicas and leaders, all at once, and lists the reassignments.", request: admin.Balancing{}, response: []admin.Move{}, errors: changeErrors,
	},
	"POST /api/v1/cluster/balance/plan": {
		summary: "What a [balance](balance.md) of bytes, traffic and counts would do.", request: admin.BalanceOptions{}, response: admin.BalancePlan{}, errors: changeErrors,
	},
	"POST /api/v1/cluster/balance/start": {
		summary: "Starts a balance, or changes the options of the running one.", request: admin.BalanceOptions{}, response: admin.BalanceStarted{}, errors: changeErrors,
	},
	"POST /api/v1/cluster/balance/cancel": {
		summary: "Cancels the running balance, and returns the status before that.", request: struct{}{}, response: admin.BalanceStatus{}, errors: changeErrors,
	},
	"GET /api/v1/cluster/balance/status": {
		summary: "The progress of the running or last balance.", response: admin.BalanceStatus{}, errors: "404 the node has no broker",
	},
	"GET /api/v1/tier":              {summary: "The state of the node's tiered storage.", response: admin.TierStatus{}},
	"POST /api/v1/tier/restore":     {summary: "Restores a cluster, or chosen topics, from the tier.", request: admin.TierRestore{}, response: admin.TierRestored{}, errors: changeErrors},
	"POST /api/v1/tier/take-over":   {summary: "Lets a restored cluster delete the tiered files that it has inherited.", request: admin.TierTakeOver{}, response: admin.TierTakenOver{}, errors: changeErrors},
	"POST /api/v1/cluster/unfence":  {summary: "Lifts a fence whose cause is gone for good, and begins a generation.", request: admin.Unfence{}, response: admin.Generation{}, errors: changeErrors},
	"POST /api/v1/cluster/throttle": {summary: "Limits the rate of all reassignments, or lifts the limit.", request: admin.Throttle{}, response: struct{}{}, errors: changeErrors},
	"POST /api/v1/scale/replicas": {
		summary: "Changes the replication factor of a topic.", request: admin.ScaleReplicas{}, response: struct{}{}, errors: changeErrors,
	},
	"GET /api/v1/backup": {
		summary:  "Streams a [backup](../operate/backup.md). A failure after the first byte is recorded in the stream. A client that stalls for a minute is cut off.",
		response: "`application/octet-stream`", errors: "403 the request did not come over the Unix socket",
	},
	"GET /debug/pprof/": {
		summary: "Go's profile index; `heap`, `goroutine` and the other profiles are below it.",
		query:   "those of `net/http/pprof`", response: "HTML, or a profile", errors: profileErrors,
	},
	"GET /debug/pprof/profile": {summary: "A CPU profile.", query: "`seconds`: its length, 30 by default", response: "a pprof profile", errors: profileErrors},
	"GET /debug/pprof/symbol":  {summary: "Function names for program counters.", query: "addresses joined by `+`", response: "text", errors: profileErrors},
	"GET /debug/pprof/trace":   {summary: "An execution trace.", query: "`seconds`: its length, 1 by default", response: "a Go trace", errors: profileErrors},
}

const waitQuery = "`wait`: how long the new components may take to run on all nodes, such as 30s and at most 10m, or 0 to return at once"
