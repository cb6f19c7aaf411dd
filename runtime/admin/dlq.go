package admin

import (
	"net/url"

	"github.com/sluicehq/sluice/runtime/internal/dlq"
)

// The types of the routes below /api/v1/dlq.
type (
	// DeadLetterQueue describes a queue without showing any event.
	DeadLetterQueue = dlq.DeadLetterQueue
	// DeadLetter is an event and why it was set aside.
	DeadLetter = dlq.DeadLetter
	// DeadLetterSelection chooses letters of a queue.
	DeadLetterSelection = dlq.DeadLetterSelection
	// DeadLetterQuery asks for a page of letters.
	DeadLetterQuery = dlq.DeadLetterQuery
	// DeadLetterPage is letters in the order in which they were written.
	DeadLetterPage = dlq.DeadLetterPage
	// DeadLetterEdit changes the event of a letter.
	DeadLetterEdit = dlq.DeadLetterEdit
	// DeadLetterRedrive asks for letters to be sent again.
	DeadLetterRedrive = dlq.DeadLetterRedrive
	// DeadLetterPurge asks for letters to be deleted.
	DeadLetterPurge = dlq.DeadLetterPurge
	// DeadLetterJob is the progress of a redrive or purge.
	DeadLetterJob = dlq.DeadLetterJob
)

// DeadLetterQueues is the queues of a cluster, by node and name.
type DeadLetterQueues struct {
	Queues []DeadLetterQueue `json:"queues"`
	// Unreachable says whose queues are missing, and why. A key names a node, a host, or a number of hosts.
	Unreachable map[string]string `json:"unreachable,omitempty"`
}

// DeadLetterCancel names the job to stop.
type DeadLetterCancel struct {
	ID string `json:"id"`
}

func dlqURL(route, node string, query url.Values) string {
	if node != "" {
		query.Set("node", node)
	}
	return "/api/v1/dlq" + route + "?" + query.Encode()
}
