package tap

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const tapsMax = 8 // on a node

// How many events a tap shows a second.
const (
	RateDefault = 100
	RateMax     = 1000
)

// Errors that callers tell apart. Any other from Open is a bad request.
var (
	ErrNotFound = errors.New("not found")
	ErrTooMany  = fmt.Errorf("this node has %d open taps, which is the limit; close one, or wait %v for an abandoned one to end", tapsMax, idleMax)
)

// Hub has the tap points and the open taps of a node. Points are known by name, so a tap outlives
// restarts and redeployments of its component. A nil Hub has no components.
type Hub struct {
	// Schemas decodes bodies with a schema id. Set it before the first Open.
	Schemas *schema.Decoder

	components func() []Component
	cpu        chan struct{} // see tap.run

	mu     sync.Mutex
	points map[place]*Point
	taps   map[string]*tap
}

// NewHub takes the function that lists the node's components.
func NewHub(components func() []Component) *Hub {
	return &Hub{components: components, cpu: make(chan struct{}, 1), points: map[place]*Point{}, taps: map[string]*tap{}}
}

// Components lists what can be tapped on this node.
func (h *Hub) Components() []Component {
	if h == nil {
		return nil
	}
	return h.components()
}

// Point returns the point at one side of a component.
func (h *Hub) Point(agent string, category kinds.Category, name string, side Side) *Point {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	at := place{path(agent, category, name), side}
	if h.points[at] == nil {
		h.points[at] = new(Point)
	}
	return h.points[at]
}

// Request asks for a tap.
type Request struct {
	Component string `json:"component"`       // as Find takes it
	Side      Side   `json:"side,omitempty"`  // "": the first of the component's
	Where     string `json:"where,omitempty"` // a filter
	Rate      int    `json:"rate,omitempty"`  // events shown a second at most
	Limit     int64  `json:"limit,omitempty"` // the tap is done after so many; 0: never
}

// Opened is an open tap.
type Opened struct {
	ID        string    `json:"id"`
	Component Component `json:"component"`
	Side      Side      `json:"side"`
}

// Open starts a tap. It ends with ctx, with Close, or when nobody reads it.
func (h *Hub) Open(ctx context.Context, q Request) (Opened, error) {
	c, side, err := h.resolve(q)
	if err != nil {
		return Opened{}, err
	}
	where, err := filter.Compile(q.Where)
	if err != nil {
		return Opened{}, err
	}
	shown := cmp.Or(q.Rate, RateDefault)
	copied := shown
	if where != nil {
		copied = examineRate
	}
	t := &tap{
		place: place{c.Path(), side}, point: h.Point(c.Agent, c.Category, c.Name, side), sampler: newSampler(copied, where != nil),
		schemas: h.Schemas, filter: where, matches: rate.NewLimiter(rate.Limit(shown), shown), limit: q.Limit, lastRead: time.Now(),
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.taps) >= tapsMax {
		return Opened{}, ErrTooMany
	}
	id := rand.Text()
	ctx, t.cancel = context.WithCancel(ctx)
	h.taps[id] = t
	t.point.attach(t.sampler)
	task.Go(task.Logged(nil, "tap"), func() {
		defer h.Close(id)
		t.run(ctx, h.cpu)
	})
	return Opened{id, c, side}, nil
}

func (h *Hub) resolve(q Request) (Component, Side, error) {
	switch {
	case q.Rate < 0 || q.Rate > RateMax:
		return Component{}, "", fmt.Errorf("rate %d: want 1 to %d events a second", q.Rate, RateMax)
	case q.Limit < 0:
		return Component{}, "", fmt.Errorf("limit %d: want a number of events, or 0 for no limit", q.Limit)
	}
	found, err := Find(h.Components(), q.Component)
	if err != nil {
		return Component{}, "", err
	}
	c := found[0]
	side := cmp.Or(q.Side, c.Sides[0])
	if !slices.Contains(c.Sides, side) {
		return Component{}, "", fmt.Errorf("%s has no side %q, only %q", c.Path(), side, c.Sides)
	}
	return c, side, nil
}

// Read returns the events after cursor, which is 0 at first. Without any it waits for one, for at
// most wait. The same cursor gets the same events again, so a lost answer loses nothing.
func (h *Hub) Read(ctx context.Context, id string, cursor int64, wait time.Duration) (Page, error) {
	t := h.lookup(id)
	if t == nil {
		return Page{}, fmt.Errorf("tap %w: it was closed, was not read for %v, or its node has restarted", ErrNotFound, idleMax)
	}
	page := t.read(ctx, cursor, wait)
	page.Running = slices.ContainsFunc(h.Components(), func(c Component) bool { return c.Path() == t.place.path })
	return page, nil
}

// Tapped returns the path of an open tap's component.
func (h *Hub) Tapped(id string) (path string, open bool) {
	if t := h.lookup(id); t != nil {
		return t.place.path, true
	}
	return "", false
}

// Close ends a tap, if it is open.
func (h *Hub) Close(id string) {
	if t := h.lookup(id); t != nil {
		t.cancel()
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.taps, id)
	}
}

func (h *Hub) lookup(id string) *tap {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.taps[id]
}

// Page is the answer to a Read.
type Page struct {
	Events []Event `json:"events"`
	Cursor int64   `json:"cursor"` // for the next Read
	Counts Counts  `json:"counts"`
	// Running is false while the component is not deployed on this node. The tap waits for it.
	Running bool `json:"running"`
	// Done says that no more events will come: the limit is reached, or Error says why.
	Done  bool   `json:"done"`
	Error string `json:"error,omitempty"`
	// FilterError is the latest reason why an event counted as Failed.
	FilterError string `json:"filterError,omitempty"`
}

// Counts say what became of the events since the tap was opened. Seen is the sum of the others.
type Counts struct {
	Seen       int64 `json:"seen"`
	Shown      int64 `json:"shown"`
	Unexamined int64 `json:"unexamined"` // not in the sample
	Unmatched  int64 `json:"unmatched"`  // the filter was false
	Failed     int64 `json:"failed"`     // the filter could not be evaluated
	Dropped    int64 `json:"dropped"`    // matched, but above the rate or while the client was behind
}

// Event is a sampled event.
type Event struct {
	Seq     int64             `json:"seq"` // from 1
	Time    time.Time         `json:"time"`
	Headers map[string]string `json:"headers"`
	// Body is set if it is UTF-8, and BodyBase64 otherwise.
	Body       string `json:"body"`
	BodyBase64 []byte `json:"bodyBase64,omitempty"`
	Size       int    `json:"size"`                // of the whole body
	Truncated  bool   `json:"truncated,omitempty"` // the body is truncated, or headers are left out
	// Schema is set if the body has a schema id. Without an error, Body and Size are of its JSON.
	Schema *schema.Decoding `json:"schema,omitempty"`
}

// event copies what is shown of e, and returns about how much memory that takes.
func (e *sample) event(seq int64, at time.Time) (_ Event, bytes int) {
	e.truncate()
	out := Event{Seq: seq, Time: at, Headers: make(map[string]string, len(e.Headers)), Size: e.size, Truncated: e.truncated, Schema: e.decoding}
	for _, h := range e.Headers {
		out.Headers[h.Key] = string(h.Value)
		bytes += len(h.Key) + len(h.Value) + headerCost
	}
	text := e.Value
	for back := 1; len(e.Value) < e.size && back < utf8.UTFMax && !utf8.Valid(text); back++ {
		text = e.Value[:len(e.Value)-back] // truncation may have split a character
	}
	if utf8.Valid(text) {
		out.Body = string(text)
	} else {
		out.BodyBase64 = append([]byte(nil), e.Value...)
	}
	return out, bytes + len(e.Value)
}
