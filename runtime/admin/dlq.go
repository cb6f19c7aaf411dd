package admin

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/schema"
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

// DeadLetterQueue describes a queue without showing any event.
type DeadLetterQueue struct {
	Node      string    `json:"node"`
	Name      string    `json:"name"`
	Agent     string    `json:"agent"`
	Component string    `json:"component"`
	Category  string    `json:"category"` // "source" or "sink"
	Letters   int64     `json:"letters"`
	Bytes     int64     `json:"bytes"`
	MaxBytes  int64     `json:"maxBytes"`
	Full      bool      `json:"full"`
	Discards  bool      `json:"discards"`
	Modified  time.Time `json:"modified,omitzero"`
	Error     string    `json:"error,omitempty"`

	Redriven  int64 `json:"redriven"`
	Purged    int64 `json:"purged"`
	Discarded int64 `json:"discarded"`

	Job *DeadLetterJob `json:"job,omitempty"`
}

// Problem says what is wrong with the queue; "" if nothing is.
func (q DeadLetterQueue) Problem() string {
	effect := "it blocks the flow at the next dead letter"
	switch {
	case q.Error != "":
		return fmt.Sprintf("cannot read dead-letter queue %s: %s", q.Name, q.Error)
	case !q.Full:
		return ""
	case q.Discards:
		effect = fmt.Sprintf("new dead letters are discarded (%d so far)", q.Discarded)
	}
	return fmt.Sprintf("dead-letter queue %s is full: %s; run sluice dlq redrive or sluice dlq purge, or raise deadLetter.maxBytes", q.Name, effect)
}

// DeadLetter is a letter as the API shows it.
type DeadLetter struct {
	ID            string            `json:"id"`
	Time          time.Time         `json:"time,omitzero"`
	Sink          string            `json:"sink,omitempty"`
	Source        string            `json:"source,omitempty"`
	Interceptor   string            `json:"interceptor,omitempty"`
	Code          string            `json:"code"`
	Reason        string            `json:"reason"`
	Redrives      int               `json:"redrives"`
	Edited        time.Time         `json:"edited,omitzero"`
	Headers       map[string]string `json:"headers,omitempty"`
	BinaryHeaders map[string][]byte `json:"binaryHeaders,omitempty"`
	Body          []byte            `json:"body,omitempty"`
	BodyBytes     int               `json:"bodyBytes"`
	Schema        *schema.Decoding  `json:"schema,omitempty"`
	Decoded       string            `json:"decoded,omitempty"` // the body as JSON, truncated like Body
	// Withheld says that the event is left out, since it has not passed its source's masking.
	Withheld bool `json:"withheld,omitempty"`
}

// DeadLetterSelection chooses the letters of a queue that meet all of its conditions.
type DeadLetterSelection struct {
	Queue string   `json:"queue"`
	IDs   []string `json:"ids,omitempty"`
	Code  string   `json:"code,omitempty"`
	Where string   `json:"where,omitempty"`
}

// IsAll reports whether there is no condition.
func (s DeadLetterSelection) IsAll() bool {
	return len(s.IDs) == 0 && s.Code == "" && strings.TrimSpace(s.Where) == ""
}

// DeadLetterQuery asks for a page of letters.
type DeadLetterQuery struct {
	DeadLetterSelection
	Cursor  string // "": from the oldest letter
	Limit   int
	MaxBody int
	// Unredacted also shows the events that have not passed their source's masking.
	Unredacted bool
}

// DeadLetterPage is letters in the order in which they were written.
type DeadLetterPage struct {
	Letters      []DeadLetter `json:"letters"`
	Next         string       `json:"next,omitempty"`
	Scanned      int64        `json:"scanned"`
	FilterErrors int64        `json:"filterErrors"`
	FilterError  string       `json:"filterError,omitempty"`
}

// DeadLetterEdit changes the event of a letter. What it leaves out stays.
type DeadLetterEdit struct {
	Queue         string            `json:"queue"`
	ID            string            `json:"id"`
	Body          *[]byte           `json:"body,omitempty"`
	SetHeaders    map[string]string `json:"setHeaders,omitempty"`
	RemoveHeaders []string          `json:"removeHeaders,omitempty"`
}

// DeadLetterRedrive asks for letters to be sent again.
type DeadLetterRedrive struct {
	DeadLetterSelection
	All        bool    `json:"all,omitempty"`
	DryRun     bool    `json:"dryRun,omitempty"`
	Topic      string  `json:"topic,omitempty"`
	Unredacted bool    `json:"unredacted,omitempty"`
	Rate       float64 `json:"rate,omitempty"`
}

// DeadLetterPurge asks for letters to be deleted.
type DeadLetterPurge struct {
	DeadLetterSelection
	All    bool `json:"all,omitempty"`
	DryRun bool `json:"dryRun,omitempty"`
}

// DeadLetterJob is the progress of a redrive or purge. It shows no event.
type DeadLetterJob struct {
	ID       string    `json:"id"`
	Node     string    `json:"node"`
	Queue    string    `json:"queue"`
	Action   string    `json:"action"` // "redrive" or "purge"
	Target   string    `json:"target,omitempty"`
	DryRun   bool      `json:"dryRun"`
	State    string    `json:"state"`
	Error    string    `json:"error,omitempty"`
	Waiting  bool      `json:"waiting"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished,omitzero"`

	Total        int64  `json:"total"`
	Scanned      int64  `json:"scanned"`
	Done         int64  `json:"done"`
	Returned     int64  `json:"returned"`
	Skipped      int64  `json:"skipped"`
	SkipReason   string `json:"skipReason,omitempty"`
	FilterErrors int64  `json:"filterErrors"`
	Duplicates   int64  `json:"duplicates,omitempty"`
}

func dlqURL(route, node string, query url.Values) string {
	if node != "" {
		query.Set("node", node)
	}
	return "/api/v1/dlq" + route + "?" + query.Encode()
}
