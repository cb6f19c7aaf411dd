package kafka

import (
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/kafka/internal/sendfile"
)

// Memory is the budget for what clients make a node allocate. The servers of a
// node share one.
//
// It is split into pools, so that one kind of client cannot starve another and
// so that waits cannot form a cycle: a request takes from produce or requests,
// then from recompressed, responses or fetch, then from decompression or decoding.
type Memory struct {
	limit int64

	produce      *membudget.Pool // frames of Produce requests
	requests     *membudget.Pool // other frames, and their decoded form
	recompressed *membudget.Pool // batches rewritten for compression.type
	responses    *membudget.Pool // encoded responses without records
	fetch        *membudget.Pool // Fetch and ShareFetch responses
	sessions     *membudget.Pool // fetch sessions; never waited for
	links        *membudget.Pool // what links have fetched; no request waits for it
	state        membudget.State

	connections atomic.Int64
	spills      atomic.Int64
	evicted     events
	invalid     atomic.Int64

	sockets, deepSockets        *sendfile.Limiter
	allRemote                   bool // for tests, whose clients are all local
	fetchedBytes, zeroCopyBytes atomic.Int64
}

const (
	// connAllowance is what a connection may hold of requests, and again of
	// responses, outside the pools. It keeps heartbeats and commits flowing when
	// the pools are exhausted.
	connAllowance = 16 << 10
	// budgetPerConnection limits the number of connections, whose buffers, stacks
	// and allowances are in no pool.
	budgetPerConnection = 32 << 10

	connectionBudget = "memory budget: raise --memory-budget"
)

// The 64ths of the budget that MakeRoomForLinks redistributes.
const produceParts, fetchParts, linkParts = 10, 9, 4

// NewMemory splits a budget of so many bytes. Parts of it become the limits
// of the process's decompression and decoding pools.
func NewMemory(bytes int64) *Memory {
	record.DecompressionPool().SetLimit(bytes / 64 * 5)
	schema.WorkPool().SetLimit(bytes / 64 * 2)
	return newMemory(bytes)
}

func newMemory(bytes int64) *Memory {
	pool := func(sixtyFourths int64) *membudget.Pool { return membudget.NewPool(bytes / 64 * sixtyFourths) }
	return &Memory{
		limit: bytes, produce: pool(produceParts), requests: pool(5), recompressed: pool(2), responses: pool(3), fetch: pool(fetchParts), sessions: pool(3), links: pool(linkParts),
		state:   membudget.State{Producers: pool(10), Groups: pool(6), Transactions: pool(2), Compaction: pool(3), Schemas: pool(4)},
		sockets: sendfile.NewLimiter(int(bytes / budgetPerSocket)), deepSockets: sendfile.NewLimiter(int(bytes / budgetPerDeepSocket)),
	}
}

// State returns the pools for the broker's state.
func (m *Memory) State() membudget.State { return m.state }

// Links returns the pool for cluster links. Call MakeRoomForLinks before taking from it.
func (m *Memory) Links() *membudget.Pool { return m.links }

// MakeRoomForLinks shrinks the pools produce and fetch by the size of Links, so that a node without
// links gives up nothing for them. Repeating it changes nothing.
func (m *Memory) MakeRoomForLinks() {
	m.produce.SetLimit(m.limit / 64 * (produceParts - linkParts/2))
	m.fetch.SetLimit(m.limit / 64 * (fetchParts - linkParts/2))
}

// MemoryStats is the state of a Memory.
type MemoryStats struct {
	Pools map[string]membudget.Stats
	// Spills counts responses whose records were dropped, to be read again.
	Spills int64
	// Evictions counts connections closed for stalling while others waited.
	Evictions int64
	// InvalidBatches counts batches that validation refused.
	InvalidBatches int64
	// FetchedBytes counts the batches in Fetch responses, ZeroCopyBytes what sendfile sent of them.
	FetchedBytes, ZeroCopyBytes int64
}

// Stats returns the current state.
func (m *Memory) Stats() MemoryStats {
	return MemoryStats{
		Pools: map[string]membudget.Stats{
			"produce": m.produce.Stats(), "requests": m.requests.Stats(), "recompressed": m.recompressed.Stats(),
			"responses": m.responses.Stats(), "fetch": m.fetch.Stats(), "sessions": m.sessions.Stats(), "links": m.links.Stats(),
			"decompression": record.DecompressionPool().Stats(), "compaction": m.state.Compaction.Stats(),
			"decoding": schema.WorkPool().Stats(), "schemas": m.state.Schemas.Stats(),
			"producers": m.state.Producers.Stats(), "groups": m.state.Groups.Stats(), "transactions": m.state.Transactions.Stats(),
		},
		Spills: m.spills.Load(), Evictions: m.evicted.count.Load(), InvalidBatches: m.invalid.Load(),
		FetchedBytes: m.fetchedBytes.Load(), ZeroCopyBytes: m.zeroCopyBytes.Load(),
	}
}

const (
	joinGroupKey  = 11
	syncGroupKey  = 14
	shareFetchKey = 78
)

// attach gives r the leases for its frame and for its response.
func (m *Memory) attach(r *request) {
	r.held, r.reserved = m.requests.Lease(), m.responses.Lease()
	switch r.key {
	case produceKey:
		r.held = m.produce.Lease()
	case fetchKey, shareFetchKey:
		r.reserved = m.fetch.Lease()
	}
}

// free is what no request or response holds.
func (m *Memory) free() int64 {
	free := m.limit
	for _, p := range []*membudget.Pool{m.produce, m.requests, m.recompressed, m.responses, m.fetch} {
		free -= p.Stats().Used
	}
	return free
}

// connectionsFull reports whether the budget allows no further connection.
func (m *Memory) connectionsFull() bool { return m.connections.Load() >= m.limit/budgetPerConnection }

// events counts something that may happen too often to log each time.
type events struct {
	count  atomic.Int64
	logged atomic.Int64 // Unix seconds
}

const eventsLoggedEvery = 10 // seconds

// note counts one and reports whether to log it.
func (e *events) note() bool {
	e.count.Add(1)
	now, last := time.Now().Unix(), e.logged.Load()
	return now-last >= eventsLoggedEvery && e.logged.CompareAndSwap(last, now)
}
