package transport

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// MemoryNet joins transports in one process without NATS. It keeps the same
// promises, and fails on demand. Its goroutines wait on channels and timers
// only, so that it runs in testing/synctest.
type MemoryNet struct {
	mu     sync.Mutex
	nodes  map[int32][]*memory // usually one each
	cut    map[[2]int32]bool
	faults Faults
	random map[flow]*rand.Rand
	lose   [lanes]int // frames
	max    int
}

// flow is the frames from one node to another on one lane.
type flow struct {
	from, to int32
	lane     Lane
}

// Faults are what befalls the frames of a MemoryNet, each with a probability
// of 0 to 1.
type Faults struct {
	Drop, Again, Late float64
	// Delay is what a frame that comes late has at most; it is overtaken.
	Delay time.Duration
	// Seed decides the fate of the nth frame of each link and lane.
	Seed uint64
}

// NewMemory makes a network without faults.
func NewMemory() *MemoryNet {
	return &MemoryNet{nodes: map[int32][]*memory{}, cut: map[[2]int32]bool{}, max: 1 << 20}
}

// Start runs a transport in n. Of its options those of NATS mean nothing.
func (n *MemoryNet) Start(o Options) (*Transport, error) {
	inner := o.Fault
	o.Fault = func(f Frame) Fate {
		fate := n.fate(f)
		if inner == nil || fate.Drop {
			return fate
		}
		more := inner(f)
		return Fate{more.Drop, fate.Again + more.Again, fate.Delay + more.Delay}
	}
	return start(o, func(o Options, t *Transport, arrive arrival) (carrier, error) {
		m := &memory{net: n, node: o.Node}
		for l := range m.lanes {
			m.lanes[l] = newQueue[[]byte]()
			m.tasks.Go(task.Guard(t.crashed, func() {
				for frames := range m.lanes[l].all() {
					for _, b := range frames {
						arrive(Lane(l), b)
					}
				}
			}))
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.nodes[o.Node] = append(n.nodes[o.Node], m)
		return m, nil
	})
}

// Cut keeps what from sends from reaching to.
func (n *MemoryNet) Cut(from, to int32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]int32{from, to}] = true
}

// Isolate cuts a node off both ways from all that have started.
func (n *MemoryNet) Isolate(node int32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other := range n.nodes {
		n.cut[[2]int32{node, other}], n.cut[[2]int32{other, node}] = true, true
	}
}

// Heal takes back all cuts and faults.
func (n *MemoryNet) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	n.faults = Faults{}
}

// Fail sets the faults of all frames from now on.
func (n *MemoryNet) Fail(f Faults) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults, n.random = f, map[flow]*rand.Rand{}
}

// Lose drops the next frame on a lane.
func (n *MemoryNet) Lose(l Lane) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lose[l]++
}

func (n *MemoryNet) fate(f Frame) (fate Fate) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[[2]int32{f.From, f.To}] {
		return Fate{Drop: true}
	}
	if n.lose[f.Lane] > 0 {
		n.lose[f.Lane]--
		return Fate{Drop: true}
	}
	if n.faults == (Faults{}) {
		return fate
	}
	random := n.randomFor(flow{f.From, f.To, f.Lane})
	fate.Drop = random.Float64() < n.faults.Drop
	if random.Float64() < n.faults.Again {
		fate.Again = 1
	}
	if n.faults.Delay > 0 && random.Float64() < n.faults.Late {
		fate.Delay = time.Duration(random.Int64N(int64(n.faults.Delay)))
	}
	return fate
}

// randomFor returns a flow's own generator; under mu. Flows are read by different goroutines: if
// they shared one, the scheduler would decide which frames are lost, and a seed would repeat nothing.
func (n *MemoryNet) randomFor(f flow) *rand.Rand {
	if n.random[f] == nil {
		n.random[f] = rand.New(rand.NewPCG(n.faults.Seed, uint64(f.from)<<40|uint64(f.to)<<8|uint64(f.lane)))
	}
	return n.random[f]
}

// memory is a node's place in a MemoryNet.
type memory struct {
	net   *MemoryNet
	node  int32
	lanes [lanes]*queue[[]byte]
	tasks sync.WaitGroup
}

func (m *memory) publish(lane Lane, to int32, data []byte) error {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	if to != 0 {
		for i, other := range m.net.nodes[to] {
			if i > 0 { // what is in it belongs to who gets it
				data = slices.Clone(data)
			}
			other.lanes[lane].put(data)
		}
		return nil
	}
	for _, others := range m.net.nodes {
		for _, other := range others {
			if other != m {
				other.lanes[lane].put(data)
			}
		}
	}
	return nil
}

func (m *memory) frameMax() int { return m.net.max }
func (m *memory) copies() bool  { return false }
func (m *memory) addr() string  { return "" }

func (m *memory) close() {
	m.net.mu.Lock()
	m.net.nodes[m.node] = slices.DeleteFunc(m.net.nodes[m.node], func(other *memory) bool { return other == m })
	m.net.mu.Unlock()
	for _, q := range m.lanes {
		q.close()
	}
	m.tasks.Wait()
}
