// Package elasticsearch is the sink for Elasticsearch and OpenSearch. It writes with the
// _bulk API, and derives each document's id and index from what the channel stores, so
// that a retry replaces the document instead of adding one.
package elasticsearch

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/actors/sink/internal/probe"
	"github.com/sluicehq/sluice/actors/sink/internal/typed"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// requestBytesMax bounds a request, unless a single document is larger.
const requestBytesMax = 5 << 20

type sink struct {
	settings
	env    api.Env
	client *client
	ids    idMaker

	requestBytes int // requestBytesMax, or less once the server has answered 413
	// written holds the documents of a failed batch that the server did accept. The retry
	// skips them, so an overloaded server sees less each time.
	written map[docID]struct{}
	samples []sample // of the indexes that headers have chosen; oldest first

	items []item // of the batch being delivered
	text  []byte // their indexes and documents

	// Until the first delivery, probe finds out whether the server answers.
	probe     probe.Probe
	probing   context.Context
	endProbes context.CancelFunc

	checked, unchecked string // by the last Verify
}

// item is one event on its way.
type item struct {
	slab       *record.Slab
	i          int
	id         docID
	action     []byte // the bulk action, if the key is the id
	index, doc span   // in sink.text
	state      itemState
	problem    problem // of a rejected or deferred item
}

type span struct{ start, end int }

type itemState uint8

const (
	pending  itemState = iota
	accepted           // the server has it
	rejected           // no retry can help: a dead letter
	refused            // by its index: see settleRefusals
)

// New makes an elasticsearch sink. It opens no connection.
func New(s topologies.Settings, env api.Env) (api.Sink, error) {
	settings, err := readSettings(s, env)
	if err != nil || env.ValidateOnly {
		return nil, err
	}
	if !env.VerifyOnly {
		if err := settings.startJava(env); err != nil {
			return nil, err
		}
	}
	k := &sink{settings: settings, env: env, client: newClient(settings.connection), ids: newIDMaker(env.Agent),
		requestBytes: requestBytesMax, written: map[docID]struct{}{}}
	k.probing, k.endProbes = context.WithCancel(context.Background())
	k.probe.Pending = "connecting to " + k.hosts[0].String()
	k.probe.Check = func() error { return k.client.ping(k.probing) }
	return k, nil
}

// Problem implements api.ProblemReporter. Once deliveries have begun, their errors tell.
func (k *sink) Problem() *api.Problem {
	if k.probing.Err() != nil {
		return nil
	}
	return k.probe.Problem()
}

// Deliver returns nil when every event is either indexed or a dead letter.
func (k *sink) Deliver(ctx context.Context, batch *api.Batch) error {
	k.endProbes()
	defer k.forgetBatch()
	if err := k.askJava(ctx, batch); err != nil {
		return err
	}
	if err := k.prepare(ctx, batch); err != nil {
		return err
	}
	anyAccepted, err := k.send(ctx)
	if err == nil {
		ambiguous := k.settleRefusals(ctx, anyAccepted)
		err = k.deferredError()
		if ambiguous && k.eventsChoose() {
			err = private.Ambiguous{Err: err}
		}
	}
	clear(k.written)
	for _, it := range k.items {
		switch {
		case err != nil && it.state == accepted && !k.byKey: // the events of a key are repeated in order
			k.written[it.id] = struct{}{}
		case err == nil && it.state == rejected:
			k.env.DeadLetter(it.slab, it.i, it.problem.Type, it.problem.String())
		}
	}
	return err
}

func (k *sink) forgetBatch() {
	clear(k.items)
	k.items, k.text = k.items[:0], k.text[:0]
	if cap(k.text) > 2*requestBytesMax {
		k.text = nil
	}
}

// prepare makes an item of each event.
func (k *sink) prepare(ctx context.Context, batch *api.Batch) error {
	for n, v := range batch.Views {
		k.ids.seek(batch, n)
		for i := v.First; i < v.First+v.Count; i++ {
			it := item{slab: v.Slab, i: i, id: k.ids.next(v.Slab, i)}
			if _, ok := k.written[it.id]; ok || k.tombstones == "skip" && typed.IsTombstone(v.Slab, i) {
				it.state = accepted
			} else if code, err := k.render(ctx, &it, len(k.items)); schema.Retryable(err) {
				return err
			} else if err != nil {
				it.state, it.problem = rejected, problem{Type: code, Reason: err.Error()}
			}
			k.items = append(k.items, it)
		}
	}
	return nil
}

// render writes the index and document of item n. code is that of its dead letter after an error.
func (k *sink) render(ctx context.Context, it *item, n int) (code string, err error) {
	at, stamped := eventTime(it.slab, it.i)
	if !stamped && k.index.timed && k.javaIndex == nil {
		k.env.Counters.TimestampMissing.Add(1)
	}
	start := len(k.text)
	if k.javaIndex != nil {
		k.text, err = k.javaIndex.appendIndex(k.text, k.index, n)
	} else {
		k.text, err = k.index.append(k.text, it.slab, it.i, at)
	}
	if err != nil {
		return "index_name", err
	}
	it.index = span{start, len(k.text)}
	if k.byKey {
		if it.action, err = k.keyedAction(ctx, it); err != nil {
			return "document_id", err
		}
	}
	if k.bodyOnly {
		return "serialize", k.renderBody(ctx, it)
	}
	if k.javaSerializer != nil {
		k.text, err = k.javaSerializer.appendDocument(k.text, n)
	} else {
		k.text = k.serialize(k.text, it.slab, it.i, at)
	}
	it.doc = span{it.index.end, len(k.text)}
	return "java_exception", err
}

// send posts the pending items in requests of at most requestBytes. It stops after a
// request of which the server has deferred an item.
func (k *sink) send(ctx context.Context) (anyAccepted bool, _ error) {
	for from := 0; ; {
		body, sent, next := k.request(from)
		if len(sent) == 0 {
			return anyAccepted, nil
		}
		results, err := k.client.bulk(ctx, body, len(sent))
		switch tooLarge := hasStatus(err, http.StatusRequestEntityTooLarge); {
		case tooLarge && len(sent) > 1:
			k.requestBytes = len(body) / 2
			k.env.Log.Info("bulk request is too large for the server; splitting it", "bytes", len(body), "limit", k.requestBytes)
			continue
		case tooLarge:
			sent[0].state = rejected
			sent[0].problem = problem{Type: "too_large", Reason: fmt.Sprintf("the server refuses a request of %d bytes (HTTP 413); see its http.max_content_length", len(body))}
		case err != nil:
			k.env.Counters.ConnectionFailed.Add(1)
			return anyAccepted, err
		case !k.create && !k.byKey && slices.ContainsFunc(results, result.wantsCreate):
			k.create = true
			k.env.Log.Info("the index is a data stream; using opType create")
			continue
		default:
			k.env.Counters.BytesWrote.Add(int64(len(body)))
			all := k.settle(sent, results)
			anyAccepted = anyAccepted || slices.ContainsFunc(sent, func(it *item) bool { return it.state == accepted })
			if !all {
				return anyAccepted, nil
			}
		}
		from = next
	}
}

// request builds a body of the pending items from items[from] on; next is the first left
// out. The body is new memory: net/http may still read it after an early response.
func (k *sink) request(from int) (body []byte, sent []*item, next int) {
	size := 0
	for next = from; next < len(k.items); next++ {
		it := &k.items[next]
		if it.state != pending {
			continue
		}
		more := it.doc.end - it.index.start + actionBytes + len(it.action)
		if len(sent) > 0 && size+more > k.requestBytes {
			break
		}
		size, sent = size+more, append(sent, it)
	}
	body = make([]byte, 0, size)
	for _, it := range sent {
		if body = append(body, it.action...); it.action == nil {
			body = appendAction(body, k.create, k.text[it.index.start:it.index.end], it.id)
		}
		if !k.deletes(it) {
			body = append(append(body, k.text[it.doc.start:it.doc.end]...), '\n')
		}
	}
	return body, sent, next
}

// settle applies the server's answers, and reports whether none of the items needs a retry.
func (k *sink) settle(sent []*item, results []result) bool {
	all := true
	var last *item
	for n, it := range sent {
		it.state, it.problem = results[n].state(k.create), results[n].problem()
		if all = all && it.state != pending; it.state == accepted {
			last = it
		}
	}
	if last != nil {
		k.remember(last)
	}
	return all
}

// deferredError names the cause if items are still pending.
func (k *sink) deferredError() error {
	var first *item
	count := 0
	for n := range k.items {
		if it := &k.items[n]; it.state == pending {
			if count++; first == nil {
				first = it
			}
		}
	}
	if first == nil {
		return nil
	}
	return fmt.Errorf("index %s: %d of %d events were not accepted: %s%s", k.text[first.index.start:first.index.end],
		count, len(k.items), first.problem, first.problem.advice())
}

// Abandon implements api.Abandoner.
func (k *sink) Abandon() { _ = k.Close() }

func (k *sink) Close() error {
	k.endProbes()
	k.client.close()
	k.closeJava()
	return nil
}
