package elasticsearch

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
)

// actionBytes is at most what an item adds to a request beside its index and document.
const actionBytes = len(`{"create":{"_index":"","_id":""}}`+"\n\n") + len(docID{})/3*4

func appendAction(dst []byte, create bool, index []byte, id docID) []byte {
	if create {
		dst = append(dst, `{"create":{"_index":"`...)
	} else {
		dst = append(dst, `{"index":{"_index":"`...)
	}
	dst = append(append(dst, index...), `","_id":"`...)
	return append(base64.RawURLEncoding.AppendEncode(dst, id[:]), "\"}}\n"...)
}

// bulk posts count items, and returns the server's answer to each.
func (c *client) bulk(ctx context.Context, body []byte, count int) ([]result, error) {
	// The server gives up on an unavailable shard before we give up on it, and so names the cause.
	path := fmt.Sprintf("/_bulk?filter_path=items.*.status,items.*.error&timeout=%dms", c.requestTimeout.Milliseconds()*2/3)
	var results []result
	err := c.anyHost(ctx, func(host hostURL) error {
		var answer struct {
			Items []struct{ Index, Create, Delete result }
		}
		if err := c.call(ctx, host, request{http.MethodPost, path, "application/x-ndjson", body}, &answer); err != nil {
			return err
		}
		results = make([]result, 0, count)
		for _, it := range answer.Items {
			if it.Delete.Status == http.StatusNotFound { // it is gone, as was asked
				it.Delete = result{Status: http.StatusOK}
			}
			if r := cmp.Or(it.Index, it.Create, it.Delete); r.Status != 0 {
				results = append(results, r)
			}
		}
		if len(results) != count {
			return fmt.Errorf("%s answered %d of %d bulk items; %s", host, len(results), count, checkHostNames)
		}
		return nil
	})
	return results, err
}

// result is the answer to one item.
type result struct {
	Status int
	Error  problem
}

// serverSide are reasons of status 400 that lie in the cluster's state, not in the document.
var serverSide = []string{"shards open", "no ingest nodes"}

// state classifies a result. What lies neither in the document nor in its index is pending:
// it can be repaired on the server while the channel holds the events.
func (r result) state(create bool) itemState {
	switch {
	case r.Status/100 == 2, r.Status == http.StatusConflict && create:
		return accepted
	case r.Status == http.StatusRequestEntityTooLarge:
		return rejected
	case r.Status == http.StatusTooManyRequests:
		return pending
	case r.Error.isIndexState(), r.Error.Type == "index_not_found_exception",
		r.Status == http.StatusForbidden && r.Error.Type == "security_exception",
		r.Error.Type == "illegal_argument_exception" && strings.Contains(r.Error.Reason, "pipeline with id"):
		return refused
	case r.Status != http.StatusBadRequest:
		return pending
	}
	switch r.Error.Type {
	case "cluster_block_exception", "validation_exception":
		return pending
	case "illegal_argument_exception":
		for _, reason := range serverSide {
			if strings.Contains(r.Error.Reason, reason) {
				return pending
			}
		}
	}
	return rejected
}

// wantsCreate reports whether the item went to a data stream, which refuses the index operation.
func (r result) wantsCreate() bool {
	return r.Error.Type == "illegal_argument_exception" && strings.Contains(r.Error.Reason, "op_type of create")
}

func (r result) problem() problem {
	p := r.Error
	p.status = r.Status
	if p.Type == "" && r.Status/100 != 2 {
		p.Type = fmt.Sprintf("http_%d", r.Status)
	}
	return p
}

// problem is the server's error object.
type problem struct {
	Type, Reason string
	Cause        *problem `json:"caused_by"`
	status       int
}

// isIndexState reports whether somebody has closed the index to writes. The blocks are 4 (closed),
// 5 (read_only) and 8 (write); others are the cluster's, or end when there is disk space.
func (p problem) isIndexState() bool {
	switch p.Type {
	case "cluster_block_exception":
		return indexBlock.MatchString(p.Reason)
	case "illegal_argument_exception":
		return strings.Contains(p.Reason, "no write index")
	}
	return p.Type == "index_closed_exception"
}

var indexBlock = regexp.MustCompile(`FORBIDDEN/[458]/`)

// reasonBytesMax bounds the server's text in an error or a dead letter.
const reasonBytesMax = 1024

// String is the error with its root cause, in one printable line.
func (p problem) String() string {
	text := p.Type + ": " + p.Reason
	if root := p.Cause; root != nil {
		for root.Cause != nil {
			root = root.Cause
		}
		text += ": " + root.Reason
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == ';': // in our errors it introduces the next step
			return ','
		case !unicode.IsPrint(r):
			return ' '
		}
		return r
	}, string(escape.CutRunes([]byte(strings.TrimRight(text, ":; ")), reasonBytesMax)))
}

// advice is the next step with its leading "; ", or "".
func (p problem) advice() string {
	switch {
	case p.Type == "cluster_block_exception":
		return "; free disk space on the server, or remove the block"
	case p.Type == "index_closed_exception":
		return "; open the index"
	case p.Type == "index_not_found_exception":
		return "; create the index, or allow it in action.auto_create_index"
	case p.status == http.StatusUnauthorized:
		return "; check username and password, or apiKey"
	case p.status == http.StatusForbidden:
		return "; grant the privileges index and create_index on the index"
	case p.status == http.StatusTooManyRequests:
		return "; the server is overloaded, lower batchSize or add capacity"
	case p.status >= 500:
		return "; check the cluster's health and its log"
	}
	return ""
}
