package transport

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/task"
)

// A number belongs to one node. Where two processes run under it with two
// directories, the one that came later is wrong: the others refuse it while they
// hear the first, and it ends when it hears that one itself. A process with the
// directory of the former is that node, started anew.

// twinsMost is how many hellos a node takes from a twin before it ends: the last
// ones of a process that has just ended may still be on their way.
const twinsMost = 3

// twin is told of a node with this one's number.
func (t *Transport) twin(r trailer, g greeting) {
	earlier := r.incarnation < t.o.Incarnation
	switch {
	case earlier && g.store != t.o.Store:
		t.refuse(SameNumber, r.from, "name", g.name, "err", "another process has this node id and a different data directory")
		if t.twins.Add(1) == twinsMost && t.o.Taken != nil {
			t.taken(fmt.Errorf("node %d is already running as %s with a different data directory: choose another number in --node, or stop the other process first", r.from, g.name))
		}
	case earlier:
		t.refuse(OldIncarnation, r.from, "name", g.name, "err", "an earlier process still runs as this node")
	case g.store != t.o.Store:
		t.refuse(SameNumber, r.from, "name", g.name, "err", "refusing a newer process with this node id and a different data directory")
	default:
		t.refuse(OldIncarnation, r.from, "name", g.name, "err", "a newer process has this node id, so peers ignore this one; stop it")
	}
}

// expelled says whether a hello tells that this node was given up: then it ends.
func (t *Transport) expelled(r trailer, g greeting) bool {
	if !slices.ContainsFunc(g.hears, func(h heard) bool {
		return h.node == t.o.Node && h.incarnation == t.o.Incarnation && h.lanes == outcast
	}) {
		return false
	}
	t.refuse(GivenUp, r.from, "name", g.name, "err", "the peer reports that this node was declared lost by cluster recover")
	if t.o.Taken != nil {
		t.taken(fmt.Errorf("this node's data directory was declared lost by sluice cluster recover (reported by %s) and cannot rejoin; start the node with an empty one", g.name))
	}
	return true
}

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
func (t *Transport) taken(err error) { task.Go(t.crashed, func() { t.o.Taken(err) }) }
