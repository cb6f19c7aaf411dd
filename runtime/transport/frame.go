package transport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/release"
)

// version is that of the frames this node sends; it understands all up to it.
const version = 1

const (
	// frameMax bounds what is sent in one piece to another node.
	frameMax     = 32 << 20
	trailerBytes = 48
	partBytes    = 12
)

// Lane is one of the ways between two nodes. What goes by one of them does not
// wait for what goes by another; on one of them the order is kept.
type Lane uint8

// The lanes. The first two are those of the raft groups.
const (
	Control = Lane(replica.Control) // also what the nodes tell each other of themselves
	Bulk    = Lane(replica.Bulk)
	Actors  = Bulk + 1 // messages between actors
	lanes   = 3
)

func (l Lane) String() string {
	if l == Actors {
		return "actors"
	}
	return replica.Lane(l).String()
}

// kind says what the payload of a frame is.
type kind uint8

const (
	hello     kind = 1 + iota // who this is and whom it hears; to all
	probe                     // nothing: a lane is open, and all before has arrived or is lost
	ack                       // how far each lane has been read
	whole                     // something of the lane's users
	part                      // a part of such
	outOfBand                 // a message of OutOfBand
	ping                      // padding, which shows that a lane of a link works; outside sessions
	relayed                   // a frame with its own trailer, for the node in position
)

// trailer stands at the end of each frame, so that a payload stays where its
// sender wrote it. The version is its last word, for ever: all else may change
// with it.
//
//	 0  8  cluster      hash of its id, 0: none yet
//	 8  8  incarnation  of the sender
//	16  8  to           incarnation of the receiver, 0: all nodes
//	24  8  position     bytes sent on this lane to this node, with this frame; of a hello its number
//	32  4  session      in which the sender holds the receiver
//	36  4  echo         session in which the receiver holds the sender
//	40  4  from         node
//	44  1  kind
//	45  1  0
//	46  2  version
//
// All numbers are little-endian.
type trailer struct {
	cluster, incarnation, to, position uint64
	session, echo                      uint32
	from                               int32
	kind                               kind
}

func (t *trailer) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, t.cluster)
	b = binary.LittleEndian.AppendUint64(b, t.incarnation)
	b = binary.LittleEndian.AppendUint64(b, t.to)
	b = binary.LittleEndian.AppendUint64(b, t.position)
	b = binary.LittleEndian.AppendUint32(b, t.session)
	b = binary.LittleEndian.AppendUint32(b, t.echo)
	b = binary.LittleEndian.AppendUint32(b, uint32(t.from))
	b = append(b, byte(t.kind), 0)
	return binary.LittleEndian.AppendUint16(b, version)
}

var (
	errMalformed = errors.New("not a sluice frame")
	errNewer     = errors.New("unsupported newer frame format")
)

// split takes a frame apart. Of a frame in a newer format nothing is known but
// that it is one.
func split(b []byte) (trailer, []byte, error) {
	n := len(b) - trailerBytes
	if n < 0 {
		return trailer{}, nil, errMalformed
	}
	e := b[n:]
	if v := binary.LittleEndian.Uint16(e[46:]); v > version {
		return trailer{}, nil, fmt.Errorf("%w: %d", errNewer, v)
	}
	t := trailer{
		cluster:     binary.LittleEndian.Uint64(e),
		incarnation: binary.LittleEndian.Uint64(e[8:]),
		to:          binary.LittleEndian.Uint64(e[16:]),
		position:    binary.LittleEndian.Uint64(e[24:]),
		session:     binary.LittleEndian.Uint32(e[32:]),
		echo:        binary.LittleEndian.Uint32(e[36:]),
		from:        int32(binary.LittleEndian.Uint32(e[40:])),
		kind:        kind(e[44]),
	}
	switch {
	case binary.LittleEndian.Uint16(e[46:]) == 0 || e[45] != 0 || t.from < 1:
		return trailer{}, nil, errMalformed
	case t.kind < hello || t.kind > relayed:
		return trailer{}, nil, fmt.Errorf("%w: kind %d", errMalformed, t.kind)
	}
	return t, b[:n], nil // with its capacity, by which the pool knows a buffer
}

// piece is one part of a payload that does not fit into a frame.
type piece struct{ id, total, at uint32 }

// append puts p behind the part's bytes.
func (p piece) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, p.id)
	b = binary.LittleEndian.AppendUint32(b, p.total)
	return binary.LittleEndian.AppendUint32(b, p.at)
}

// joint puts parts together that come in order, as they do on a lane. A gap ends
// what was begun.
type joint struct {
	id, total uint32
	buf       []byte
}

// add takes the payload of a frame of parts, and returns the whole when it is
// complete. ok is false when something is missing or wrong.
func (j *joint) add(b []byte) (payload []byte, ok bool) {
	n := len(b) - partBytes
	if n <= 0 {
		*j = joint{}
		return nil, false
	}
	p := piece{binary.LittleEndian.Uint32(b[n:]), binary.LittleEndian.Uint32(b[n+4:]), binary.LittleEndian.Uint32(b[n+8:])}
	b = b[:n]
	if p.at == 0 { // room comes with the bytes, not with what they promise
		j.id, j.total, j.buf = p.id, p.total, make([]byte, 0, min(int(p.total), 4*n))
	}
	if p.total > frameMax || p.id != j.id || p.total != j.total || int(p.at) != len(j.buf) || len(j.buf)+n > int(p.total) {
		*j = joint{}
		return nil, false
	}
	j.buf = append(j.buf, b...)
	if len(j.buf) < int(p.total) {
		return nil, true
	}
	payload = j.buf
	*j = joint{}
	return payload, true
}

// greeting is the payload of a hello.
type greeting struct {
	name, cluster string
	leaving       bool
	release       release.Number // as decimal text; 0 if the text is no number
	store         string         // the id of its data directory
	hears         []heard
	said, code    []byte // as read: all of it, and the proof behind it; see Transport.code
}

// heard says that the sender of a hello hears a node, and knows it as echo says.
type heard struct {
	node          int32
	incarnation   uint64
	session, echo uint32
	lanes         uint8 // on which frames have come; outcast: it is refused
}

// The states in a hello. Any but stateLeaving is that of a running node.
const (
	stateLeaving = 1
	stateRunning = 2
)

// What heard.lanes says to a process that is refused.
const (
	outcast  = 0xff // its node was given up
	replaced = 0xfe // a newer process has registered as its node
)

const (
	nameMax  = 255
	hearsMax = 4096
)

func (g *greeting) append(b []byte) []byte {
	for _, s := range []string{g.name, g.cluster, strconv.Itoa(int(g.release)), g.store} {
		s = s[:min(len(s), nameMax)]
		b = append(append(b, byte(len(s))), s...)
	}
	state := byte(stateRunning)
	if g.leaving {
		state = stateLeaving
	}
	b = append(b, state)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(g.hears)))
	for _, h := range g.hears {
		b = binary.LittleEndian.AppendUint32(b, uint32(h.node))
		b = binary.LittleEndian.AppendUint64(b, h.incarnation)
		b = binary.LittleEndian.AppendUint32(b, h.session)
		b = binary.LittleEndian.AppendUint32(b, h.echo)
		b = append(b, h.lanes)
	}
	return b
}

func readGreeting(b []byte) (g greeting, err error) {
	all := b
	text := func() (s string) {
		if len(b) == 0 || len(b) < 1+int(b[0]) {
			err = errMalformed
			return ""
		}
		s, b = string(b[1:1+int(b[0])]), b[1+int(b[0]):]
		return s
	}
	var number string
	g.name, g.cluster, number, g.store = text(), text(), text(), text()
	if err != nil || len(b) < 3 {
		return g, errMalformed
	}
	if n, err := strconv.ParseUint(number, 10, 16); err == nil {
		g.release = release.Number(n)
	}
	g.leaving = b[0] == stateLeaving
	n := int(binary.LittleEndian.Uint16(b[1:]))
	b = b[3:]
	const each = 21
	if n > hearsMax || len(b) != n*each && len(b) != n*each+codeBytes {
		return g, errMalformed
	}
	b, g.code = b[:n*each], b[n*each:]
	g.said = all[:len(all)-len(g.code)]
	for ; n > 0; n-- {
		g.hears = append(g.hears, heard{
			node: int32(binary.LittleEndian.Uint32(b)), incarnation: binary.LittleEndian.Uint64(b[4:]),
			session: binary.LittleEndian.Uint32(b[12:]), echo: binary.LittleEndian.Uint32(b[16:]), lanes: b[20],
		})
		b = b[each:]
	}
	return g, nil
}

// hashOf is what frames carry of a cluster's id; 0 for none.
func hashOf(cluster string) uint64 {
	if cluster == "" {
		return 0
	}
	h := fnv.New64a()
	h.Write([]byte(cluster))
	return max(h.Sum64(), 1)
}
