package http

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/private"
)

const (
	// refusedInARowMax is how many events in a row become dead letters because an empty request is accepted.
	// A server that accepts only those more likely wants another format or schema.
	refusedInARowMax = 16
	// samplesMax is how many events from further on in a batch are tried after as many have been refused.
	samplesMax = 8
	// outageWait is how long the refusal of all open events of a batch is taken for an outage.
	// It starts again when later events join the batch and are refused too. It cannot last for ever:
	// the batch may fill its channel, and then no event comes that would tell.
	outageWait = time.Minute
	// misconfiguredAfter refused events in a row stay in the channel even after outageWait,
	// unless a part of their batch was accepted and no later event was refused.
	misconfiguredAfter = 1000
	// eventOverhead is a guess at what a format adds to a body.
	eventOverhead = 8
)

// delivery is one attempt to settle every event of a batch. It halves a refused request until
// one event is refused alone.
//
// A status does not tell a bad event from a bad query or a missing table. So an event becomes
// a dead letter only if the server refuses it, then accepts something else, and refuses it again.
// The one exception is outageWait.
type delivery struct {
	*batchSink
	serverWorks bool // it has accepted a request since the refusal that is being split
	backOff     bool // a backoff property names one of the statuses
}

// run settles the batch, in as many requests as its size takes.
func (d *delivery) run(ctx context.Context) error {
	for events := trimDone(d.events); len(events) > 0; {
		next := events[:min(cmp.Or(d.resumeWith, d.batchSize), len(events))]
		d.serverWorks = false
		body, n := d.encode(next)
		if err := d.settle(ctx, body, events[:n]); err != nil {
			return err
		}
		d.resumeWith = 0
		events = events[n:]
	}
	return nil
}

// send settles a part of a refused request.
func (d *delivery) send(ctx context.Context, events []event) error {
	for len(events) > 0 {
		body, n := d.encode(events)
		if err := d.settle(ctx, body, events[:n]); err != nil {
			return err
		}
		events = events[n:]
	}
	return nil
}

// encode makes a request of the open events among the first n, as many as fit and at least one.
// It settles those that cannot be sent.
func (d *delivery) encode(events []event) (body []byte, n int) {
	body = d.format.begin(make([]byte, 0, estimate(events, d.limit.bytes)))
	empty := true
	for n = range events {
		e := &events[n]
		if e.done || d.format.skips(e.slab, e.i) {
			e.done = true
			continue
		}
		longer, err := d.format.append(body, e.slab, e.i)
		switch {
		case err != nil:
			e.outcome = outcome{done: true, code: codeSerialize, reason: err.Error()}
		case !empty && len(d.format.end(longer)) > d.limit.bytes:
			return d.format.end(body), n
		default:
			body = longer
			empty = false
		}
	}
	return d.format.end(body), len(events)
}

// estimate is about the size of a request for events, up to limit.
func estimate(events []event, limit int) int {
	size := 0
	for i := 0; i < len(events) && size < limit; i++ {
		size += len(events[i].slab.Body(events[i].i)) + eventOverhead
	}
	return min(size, limit)
}

// settle posts body, which holds the open ones of events, and splits it if it is refused.
func (d *delivery) settle(ctx context.Context, body []byte, events []event) error {
	events = trimDone(events)
	if len(events) == 0 {
		return nil
	}
	r, ok, err := d.offer(ctx, body, events)
	switch {
	case ok || err != nil:
		return err
	case len(events) > 1:
		d.resumeWith = len(events) / 2
		if err := d.send(ctx, events[:len(events)/2]); err != nil {
			return err
		}
		return d.send(ctx, events[len(events)/2:])
	case d.serverWorks:
		d.refusedInARow++
		events[0].outcome = outcome{done: true, code: "http " + strconv.Itoa(r.status), reason: cmp.Or(r.message, http.StatusText(r.status))}
		return nil
	}
	if err := d.tryOthers(ctx, &events[0]); err != nil {
		return err
	}
	if !d.serverWorks && d.waitedEnough() {
		d.serverWorks = true
	}
	if !d.serverWorks {
		return private.Ambiguous{Err: fmt.Errorf("%w; it refuses every event: check endpoint and the format", d.failure(r))}
	}
	return d.settle(ctx, body, events) // the server may have recovered meanwhile
}

// offer posts a request once, and settles its events if it is accepted. A refusal is no error.
func (d *delivery) offer(ctx context.Context, body []byte, events []event) (r response, ok bool, err error) {
	began := time.Now()
	r, err = d.post(ctx, body)
	if !r.success() && len(events) > 1 && (r.status == http.StatusRequestEntityTooLarge || time.Since(began) >= slowRequest) {
		d.limit.shrink(len(body))
	}
	if err != nil {
		return r, false, err
	}
	d.backOff = d.backOff || d.backoff.says(r.status)
	switch d.classify(r) {
	case refused:
		return r, false, nil
	case retry:
		d.throttled = d.failure(r)
		d.notBefore = time.Now().Add(r.retryAfter)
		return r, false, d.throttled
	}
	d.serverWorks = true
	if len(events) > 0 {
		d.limit.grow()
		d.refusedInARow = 0
		d.refusedBatch = refusedBatch{}
		d.refusedSince = time.Time{}
	}
	for i := range events {
		events[i].done = true
	}
	return r, true, nil
}

// tryOthers looks for a request that the server accepts, after it has refused suspect. It offers
// other events one by one, and then an empty request unless the refusals are too many for that.
func (d *delivery) tryOthers(ctx context.Context, suspect *event) error {
	var others []int
	for i := range d.events {
		if e := &d.events[i]; !e.done && e != suspect {
			others = append(others, i)
		}
	}
	for _, i := range sample(others) {
		other := d.events[i : i+1]
		body, _ := d.encode(other)
		if other[0].done { // it cannot be sent
			continue
		}
		if _, ok, err := d.offer(ctx, body, other); ok || err != nil {
			return err
		}
	}
	if d.refusedInARow+len(others) >= refusedInARowMax && !d.partlyAccepted() {
		return nil
	}
	body, _ := d.encode(nil)
	_, _, err := d.offer(ctx, body, nil)
	return err
}

// partlyAccepted reports whether the server has accepted an event of the batch, in any attempt.
func (d *delivery) partlyAccepted() bool {
	return slices.ContainsFunc(d.events, func(e event) bool {
		return e.done && e.code == "" && !d.format.skips(e.slab, e.i)
	})
}

// waitedEnough is called when nothing is accepted, and reports whether outageWait has passed.
func (d *delivery) waitedEnough() bool {
	if d.refusedBatch.events > 0 && len(d.events) > d.refusedBatch.events {
		d.refusedBatch.grown = true
		d.refusedSince = time.Time{}
	}
	d.refusedBatch.events = len(d.events)
	suspicious := d.refusedBatch.grown || !d.partlyAccepted()
	if suspicious && d.refusedInARow+len(trimDone(d.events)) >= misconfiguredAfter {
		return false
	}
	if d.refusedSince.IsZero() {
		d.refusedSince = time.Now()
	}
	return time.Since(d.refusedSince) >= outageWait
}

// sample picks the first of list, which keeps the order of events, and then the last and some at
// random, so that retries find a good event behind any run of bad ones. It reorders list.
func sample(list []int) []int {
	if len(list) <= refusedInARowMax+samplesMax {
		return list
	}
	rest := list[refusedInARowMax:]
	last := len(rest) - 1
	rest[0], rest[last] = rest[last], rest[0]
	rest = rest[1:]
	rand.Shuffle(len(rest), func(i, j int) { rest[i], rest[j] = rest[j], rest[i] })
	return list[:refusedInARowMax+samplesMax]
}
