package adminserver

import "github.com/sluicehq/sluice/runtime/admin"

const (
	dlqSelectErrors = "400 the selection is invalid, or another job or edit has the queue; 404 no such queue"
	dlqMaxBody      = "`maxBody`: cut each body to so many bytes; `unredacted`: `true` also shows the events that are [withheld](../pipelines/dead-letters.md#letters-that-are-not-masked)"
)

var _ = describe(map[string]routeDoc{
	"GET /api/v1/dlq": {
		summary:  "The [dead-letter queues](../pipelines/dead-letters.md) of all nodes and of up to 50 edge hosts that have reported letters, or with `?node=` those of one node. The routes below it concern one node: name it with `?node=`.",
		response: admin.DeadLetterQueues{},
	},
	"GET /api/v1/dlq/letters": {
		summary: "A page of a queue's letters, oldest first. It ends early after 4 MiB or 2 s, so it can be empty and still have a `next`.",
		query: "`queue`: its name; `code`: only letters with this code; `where`: only those that match this filter; " +
			"`cursor`: the `next` of the page before; `limit`: at most 1000 letters, 100 by default; " + dlqMaxBody,
		response: admin.DeadLetterPage{}, errors: "400 the filter, cursor or limit is invalid; 404 no such queue",
	},
	"GET /api/v1/dlq/letter": {
		summary: "One dead letter.", query: "`queue`: its name; `id`: the letter; " + dlqMaxBody,
		response: admin.DeadLetter{}, errors: "404 no such queue or letter",
	},
	"POST /api/v1/dlq/edit": {
		summary: "Changes the body or headers of a dead letter.", request: admin.DeadLetterEdit{}, response: admin.DeadLetter{},
		errors: "400 there is nothing to change, or a job has the queue; 404 no such queue or letter",
	},
	"POST /api/v1/dlq/redrive": {
		summary: "Starts to send dead letters again. Answers when the job has ended, or after a second; the job goes on without its client.",
		request: admin.DeadLetterRedrive{}, response: admin.DeadLetterJob{},
		errors: dlqSelectErrors + " or topic; 403 the caller's ACLs hide the topic",
	},
	"POST /api/v1/dlq/purge": {
		summary: "Starts to delete dead letters, and answers as a redrive does.",
		request: admin.DeadLetterPurge{}, response: admin.DeadLetterJob{}, errors: dlqSelectErrors,
	},
	"GET /api/v1/dlq/job": {
		summary: "The progress of a redrive or purge. A node remembers its last 64 until it restarts.", query: "`id`: the job",
		response: admin.DeadLetterJob{}, errors: "404 no such job",
	},
	"POST /api/v1/dlq/cancel": {
		summary: "Stops a redrive after the batch that is on its way, or a purge before it has deleted anything.",
		request: admin.DeadLetterCancel{}, response: admin.DeadLetterJob{}, errors: "404 no such job",
	},
})
