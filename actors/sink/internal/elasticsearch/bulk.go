package elasticsearch

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/persistence/record"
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

// A refusal of one index makes dead letters, and an outage must not. An answer seldom tells
// which it is: a revoked role or a block on all indexes reads the same. So a refusal counts
// only while another index takes writes.

// samplesMax bounds the samples of a sink.
const samplesMax = 8

// sample is the headers of an event that was indexed. Its index of today should work too.
type sample struct {
	index   string // when it was taken
	headers [][2]string
}

// settleRefusals makes each refused item rejected, or pending in an outage. It reports whether
// some are pending only because no other index is known to work.
func (k *sink) settleRefusals(ctx context.Context, anyAccepted bool) (ambiguous bool) {
	var indexes []string
	for n := range k.items {
		it := &k.items[n]
		if it.state != refused {
			continue
		}
		if index := k.indexOf(it); !k.eventsChoose() && index == k.indexToday(nil) {
			it.state = pending // all new events need this one
		} else if !slices.Contains(indexes, index) {
			indexes = append(indexes, index)
		}
	}
	if len(indexes) == 0 {
		return false
	}
	othersWork := anyAccepted || k.anotherWorks(ctx, indexes)
	noneKnown := k.eventsChoose() && len(k.samples) == 0
	for n := range k.items {
		switch it := &k.items[n]; {
		case it.state != refused:
		case othersWork, noneKnown && it.problem.isIndexState():
			it.state = rejected
		default:
			it.state = pending
			ambiguous = true
		}
	}
	return ambiguous
}

// eventsChoose reports whether more than its time may choose the index of an event.
func (k *sink) eventsChoose() bool { return k.index.byHeader() || k.javaIndex != nil }

func (k *sink) indexOf(it *item) string { return string(k.text[it.index.start:it.index.end]) }

// indexToday is the index that an event with these headers would get now, or "".
func (k *sink) indexToday(headers [][2]string) string {
	s := record.NewSlab(64)
	defer s.Release()
	s.Append(nil)
	for _, h := range headers {
		s.SetHeader(0, h[0], []byte(h[1]))
	}
	name, _ := k.index.append(nil, s, 0, time.Now())
	return string(name)
}

// remember takes a sample of an accepted item, unless its index has one.
func (k *sink) remember(it *item) {
	index := k.text[it.index.start:it.index.end]
	if !k.eventsChoose() || slices.ContainsFunc(k.samples, func(s sample) bool { return s.index == string(index) }) {
		return
	}
	taken := sample{index: string(index)}
	for key, value := range it.slab.Headers(it.i) {
		taken.headers = append(taken.headers, [2]string{key, string(value)})
	}
	k.samples = append(k.samples[max(0, len(k.samples)+1-samplesMax):], taken)
}

// anotherWorks offers today's indexes something that is no document. The server parses it, and
// so rejects it, only after privileges and blocks have let it pass.
// It begins like an object: Elasticsearch answers anything else with status 500.
func (k *sink) anotherWorks(ctx context.Context, except []string) bool {
	samples := k.samples
	if !k.eventsChoose() {
		samples = []sample{{}}
	}
	var body []byte
	count := 0
	for _, s := range samples {
		index := s.index
		if k.javaIndex == nil {
			index = k.indexToday(s.headers)
		}
		if index != "" && !slices.Contains(except, index) {
			body, count = append(appendAction(body, true, []byte(index), docID{}), "{]\n"...), count+1
		}
	}
	if count == 0 {
		return false
	}
	results, err := k.client.bulk(ctx, body, count)
	return err == nil && slices.ContainsFunc(results, func(r result) bool {
		state := r.state(true)
		return state == accepted || state == rejected && r.Status == http.StatusBadRequest
	})
}
