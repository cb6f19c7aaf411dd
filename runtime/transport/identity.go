package transport

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/task"
)

// A node id belongs to one process, whatever its data directory: a copy has the original's
// store id and a higher incarnation, exactly as the original has after a restart. So peers
// keep the process that they hear, and take another only once that one is silent. Of two that
// hear each other the later one ends. A process that was replaced while it was cut off is
// told so by its peers, and ends.

// ErrDuplicateNode is in what Options.Taken is told if another process runs as this node.
var ErrDuplicateNode = errors.New("duplicate node")

// twinFor is how long a process hears an earlier one with its id before it ends: the last
// hellos of one that has just ended may still be on their way.
const twinFor = 3 * beat

// twins is what a transport has heard of an earlier process with its node id.
type twins struct {
	mu          sync.Mutex
	first, last time.Time // of an unbroken series of its hellos
}

// heard notes a hello, and returns for how long they have been coming.
func (w *twins) heard() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.last) >= silence {
		w.first = time.Now()
	}
	w.last = time.Now()
	return w.last.Sub(w.first)
}

func (w *twins) present() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.last) < silence
}

// twin takes a hello of another process with this node's id.
func (t *Transport) twin(r trailer, g greeting) {
	reason, directory := OldIncarnation, "the original or a copy of this data directory"
	if g.store != t.o.Store {
		reason, directory = SameNumber, "a different data directory"
	}
	t.refuse(reason, r.from, "name", g.name, "err", "another process runs as this node, with "+directory)
	if r.incarnation > t.o.Incarnation || g.leaving {
		return
	}
	if slices.ContainsFunc(t.Peers(), func(p Peer) bool { return p.Up }) && !slices.ContainsFunc(g.hears, heard.connected) {
		return // this one has replaced it
	}
	if t.twins.heard() >= twinFor {
		t.taken(fmt.Errorf("%w: node %d is already running as %s with %s: stop that process first, or choose another number in --node for a new node", ErrDuplicateNode, brokerid.Of(r.from), g.name, directory))
	}
}

func (h heard) connected() bool { return h.lanes == lanesOpen && h.echo != 0 }

// listening reports whether a copy still keeps silent. Its hellos would get it taken for the
// newer process of its node.
func (t *Transport) listening() bool {
	return t.o.Copy && (time.Since(t.started) < silence || t.twins.present())
}

// expelled reports whether a hello tells this process that it is refused for good; it ends then.
func (t *Transport) expelled(r trailer, g greeting) bool {
	at := slices.IndexFunc(g.hears, func(h heard) bool {
		return h.node == t.o.Node && h.incarnation == t.o.Incarnation && (h.lanes == outcast || h.lanes == replaced)
	})
	switch {
	case at < 0:
		return false
	case g.hears[at].lanes == outcast:
		t.refuse(GivenUp, r.from, "name", g.name, "err", "the peer reports that this node was declared lost by cluster recover")
		t.taken(fmt.Errorf("this node's data directory was declared lost by sluice cluster recover (reported by %s) and cannot rejoin; start the node with an empty one", g.name))
	default:
		t.refuse(OldIncarnation, r.from, "name", g.name, "err", "the peer reports that a newer process has registered as this node")
		t.taken(fmt.Errorf("%w: a newer process has registered as node %d (reported by %s): keep one of the two and start it again; if there is no other, this machine's clock is behind", ErrDuplicateNode, t.o.Node, g.name))
	}
	return true
}

const codeBytes = sha256.Size

// code proves that who says a hello knows the key of the cluster; nil where there
// is none. Servers prove it to those they call and not to those who call them.
func (t *Transport) code(r trailer, said []byte) []byte { return helloCode(t.o.Key, r, said) }

func helloCode(key string, r trailer, said []byte) []byte {
	if key == "" {
		return nil
	}
	h := hmac.New(sha256.New, []byte(strings.TrimSpace(key)))
	b := binary.LittleEndian.AppendUint64([]byte("sluice hello"), r.incarnation)
	b = binary.LittleEndian.AppendUint64(b, r.position)
	h.Write(binary.LittleEndian.AppendUint32(b, uint32(r.from)))
	h.Write(said)
	return h.Sum(nil)
}

// proven says whether a hello comes from a node with this one's key.
func (t *Transport) proven(r trailer, g greeting) bool {
	want := t.code(r, g.said)
	if hmac.Equal(want, g.code) {
		return true
	}
	why := "the peer has another --cluster-key"
	switch {
	case len(want) == 0:
		why = "the peer has a --cluster-key, and this node has none"
	case len(g.code) == 0:
		why = "the peer has no --cluster-key"
	}
	t.refuse(WrongKey, r.from, "name", g.name, "err", why)
	return false
}

// taken tells the node that it must end. That closes the transport, so it cannot wait here.
func (t *Transport) taken(err error) {
	if t.o.Taken != nil && !t.ending.Swap(true) {
		task.Go(t.crashed, func() { t.o.Taken(err) })
	}
}
