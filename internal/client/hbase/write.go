package hbase

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// What is in flight at once, over all servers. A larger mutation goes alone.
const (
	maxChunkBytes     = 4 << 20
	maxChunkMutations = 2000
)

// Write applies mutations, those of one row in order, and calls reject for each that
// HBase can never take. After an error any of them may have been applied.
func (c *Client) Write(ctx context.Context, mutations []Mutation, reject func(i int, reason error)) error {
	w := write{client: c, mutations: mutations, reject: reject, failures: make([]error, len(mutations))}
	chunk, size := make([]int, 0, min(len(mutations), maxChunkMutations)), 0
	for i := range mutations {
		m := &mutations[i]
		if err := c.config.Check(m); err != nil {
			reject(i, err)
			continue
		}
		if size+m.size() > maxChunkBytes || len(chunk) == maxChunkMutations {
			if err := w.apply(ctx, chunk); err != nil {
				return c.explain(err)
			}
			chunk, size = chunk[:0], 0
		}
		chunk, size = append(chunk, i), size+m.size()
	}
	return c.explain(w.apply(ctx, chunk))
}

// write is one call of Write. Its methods name mutations by their index.
type write struct {
	client    *Client
	mutations []Mutation
	failures  []error // of each mutation's last attempt
	reject    func(i int, reason error)
}

// apply sends pending, and again what fails of it.
func (w *write) apply(ctx context.Context, pending []int) error {
	if len(pending) == 0 {
		return nil
	}
	alone := len(pending) == 1
	err := backoff.Retry(ctx, whileTransient, func() (err error) {
		if err = w.attempt(ctx, pending); err == nil {
			pending, err = w.remaining(pending)
		}
		return err
	})
	switch {
	case !isRejection(err):
		return err
	case alone:
		w.reject(pending[0], err)
		return nil
	}
	// A server fails all puts to a region for one that it rejects: bisect to find it.
	if err := w.apply(ctx, pending[:len(pending)/2]); err != nil {
		return err
	}
	return w.apply(ctx, pending[len(pending)/2:])
}

// remaining returns what must be sent again, and the most telling failure. That includes
// a put that succeeded after a failed one to the same row, so that the last one wins.
func (w *write) remaining(sent []int) (again []int, err error) {
	failedRows := map[string]bool{}
	for _, i := range sent {
		m, failure := &w.mutations[i], w.failures[i]
		if failure != nil {
			failedRows[string(m.Row)] = true
			if err == nil || isTransient(err) && !isTransient(failure) {
				err = failure
			}
		}
		if failure != nil || m.Nonce == 0 && failedRows[string(m.Row)] {
			again = append(again, i)
		}
	}
	return again, err
}

// multi is a Multi call: the mutations for one server, by region.
type multi struct {
	server  string
	regions []*regionActions
	conn    *conn // set once the call is sent
}

type regionActions struct {
	region    *region
	mutations []int
}

// attempt sends each pending mutation once and sets its entry of failures. It returns an
// error, and has sent nothing, if a region cannot be located. All calls are sent before
// the first response is read, so the servers work in parallel.
func (w *write) attempt(ctx context.Context, pending []int) error {
	calls, err := w.group(ctx, pending)
	if err != nil {
		return err
	}
	for _, call := range calls {
		conn, err := w.client.connect(ctx, call.server)
		if err == nil {
			err = conn.send(ctx, "Multi", w.encode(call))
		}
		if err != nil {
			w.fail(err, call.regions...)
			continue
		}
		call.conn = conn
	}
	for _, call := range calls {
		if call.conn == nil {
			continue
		}
		response, err := call.conn.receive(ctx)
		if err == nil {
			err = w.settle(call, response)
		}
		if err != nil {
			w.fail(err, call.regions...)
		}
	}
	return nil
}

func (w *write) group(ctx context.Context, pending []int) ([]*multi, error) {
	var calls []*multi
	byRegion := map[*region]*regionActions{}
	for _, i := range pending {
		r, err := w.client.locate(ctx, w.mutations[i].Row)
		if err != nil {
			return nil, err
		}
		actions := byRegion[r]
		if actions == nil {
			actions = &regionActions{region: r}
			byRegion[r] = actions
			n := slices.IndexFunc(calls, func(call *multi) bool { return call.server == r.server })
			if n < 0 {
				n, calls = len(calls), append(calls, &multi{server: r.server})
			}
			calls[n].regions = append(calls[n].regions, actions)
		}
		actions.mutations = append(actions.mutations, i)
	}
	return calls, nil
}

// encode returns a MultiRequest that is valid until the next call. The index of an
// action is its place in its region.
func (w *write) encode(call *multi) pb.Builder {
	e := &w.client.encoder
	e.request = e.request[:0].Uint(2, nonceGroup)
	for _, actions := range call.regions {
		e.region = e.region[:0].Message(1, regionSpecifier(actions.region.name))
		for n, i := range actions.mutations {
			e.action = e.action[:0].Uint(1, uint64(n)).Message(2, e.encode(&w.mutations[i], &w.client.config))
			e.region = e.region.Message(3, e.action)
		}
		e.request = e.request.Message(1, e.region)
	}
	return e.request
}

var errNoResult = errors.New("a region server's response has no result for a mutation")

// settle reads a MultiResponse. A mutation counts as applied only by a result of its own.
func (w *write) settle(call *multi, response pb.Message) error {
	results := response.Messages(1)
	if len(results) != len(call.regions) {
		return errNoResult
	}
	thrown := func(pair pb.Message) error {
		return fmt.Errorf("region server %s: %w", call.server, newException(pair.String(1), pair.String(2)))
	}
	for n, actions := range call.regions {
		if results[n].Has(2) {
			w.fail(thrown(results[n].Message(2)), actions)
			continue
		}
		for _, i := range actions.mutations {
			w.failures[i] = errNoResult
		}
		for _, result := range results[n].Messages(1) {
			if result.Uint(1) >= uint64(len(actions.mutations)) {
				return errNoResult
			}
			var failure error
			if result.Has(3) {
				failure = thrown(result.Message(3))
				w.forget(actions.region, failure)
			}
			w.failures[actions.mutations[result.Uint(1)]] = failure
		}
	}
	return response.Err()
}

func (w *write) fail(err error, regions ...*regionActions) {
	for _, actions := range regions {
		w.forget(actions.region, err)
		for _, i := range actions.mutations {
			w.failures[i] = err
		}
	}
}

// forget makes the next attempt look a region up again, unless err shows that its server has it.
func (w *write) forget(r *region, err error) {
	if !isRejection(err) && !threw(err, "RegionTooBusyException", "CallQueueTooBigException", "RpcThrottlingException") {
		w.client.regions.remove(r)
	}
}

const (
	maxRowBytes = math.MaxInt16
	// maxMutationBytes keeps a request below hbase.ipc.max.request.size (256 MiB), beyond
	// which a server closes the connection.
	maxMutationBytes = 128 << 20
	// cellOverhead is what HBase counts for a cell besides its row, family, qualifier and value.
	cellOverhead = 24
)

// Mutation is a put or an increment of one row.
type Mutation struct {
	Row   []byte
	Cells []Cell
	// Nonce, unless it is zero, makes this an increment: each value is an amount of eight
	// bytes, big-endian. A region server applies the same Nonce once while it remembers it.
	Nonce Nonce
}

// Cell is a column of the client's family.
type Cell struct{ Qualifier, Value []byte }

// Nonce identifies an increment. It must be unique among all writers, so derive it from
// something random.
type Nonce uint64

// nonceGroup scopes the nonces of every Client; Java's clients each pick a random one.
const nonceGroup = 0x736c75696365

func (m *Mutation) size() int {
	n := 0
	for _, cell := range m.Cells {
		n += cellOverhead + len(m.Row) + len(cell.Qualifier) + len(cell.Value)
	}
	return n
}

// Check says why HBase can never take m.
func (c *Config) Check(m *Mutation) error {
	switch {
	case len(m.Row) == 0:
		return errors.New("the row key is empty")
	case len(m.Row) > maxRowBytes:
		return fmt.Errorf("the row key has %d bytes; HBase's limit is %d", len(m.Row), maxRowBytes)
	case len(m.Cells) == 0:
		return errors.New("the row has no column")
	case m.size() > maxMutationBytes:
		return fmt.Errorf("the row has %d bytes; the limit is %d MiB", m.size(), maxMutationBytes>>20)
	}
	for _, cell := range m.Cells {
		n := cellOverhead + len(m.Row) + len(c.Family) + len(cell.Qualifier) + len(cell.Value)
		if c.MaxCellBytes > 0 && n > c.MaxCellBytes {
			return fmt.Errorf("a cell has %d bytes; hbase.client.keyvalue.maxsize is %d", n, c.MaxCellBytes)
		}
	}
	return nil
}

// encoder encodes mutations, reusing its buffers.
type encoder struct {
	cell, column, mutation, action, region, request pb.Builder
}

// encode returns a MutationProto that is valid until the next call.
func (e *encoder) encode(m *Mutation, config *Config) pb.Builder {
	const increment, put, skipWAL = 1, 2, 1
	e.column = e.column[:0].String(1, config.Family)
	for _, cell := range m.Cells {
		e.cell = e.cell[:0].Bytes(1, cell.Qualifier).Bytes(2, cell.Value)
		e.column = e.column.Message(2, e.cell)
	}
	e.mutation = e.mutation[:0].Bytes(1, m.Row).Message(3, e.column)
	if m.Nonce != 0 {
		e.mutation = e.mutation.Uint(2, increment).Uint(9, uint64(m.Nonce))
	} else {
		e.mutation = e.mutation.Uint(2, put)
	}
	if config.SkipWAL {
		e.mutation = e.mutation.Uint(6, skipWAL)
	}
	return e.mutation
}
