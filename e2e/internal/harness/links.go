package harness

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Links are TCP proxies between nodes, one for each direction in which a node
// calls another, so that a pair can be cut, frozen, or made deaf in one direction.
type Links struct {
	All     map[[2]int]*Link // by caller and called
	nowhere string           // an address at which nobody answers
}

// Passage is what a link does with the bytes of one direction.
type Passage int

const (
	Open   Passage = iota
	Cut            // connections end, and none is made
	Silent         // bytes vanish, and nobody is told
	Slow           // each byte arrives late
)

type Link struct {
	listener net.Listener
	to       string

	mu      sync.Mutex
	there   Passage // from the caller to the called
	back    Passage
	conns   map[net.Conn]net.Conn // of the caller: that to the called
	tainted bool                  // bytes have vanished: no connection may go on
}

// slowBy is how late bytes are on a slow link.
const slowBy = 100 * time.Millisecond

func newLinks(t *testing.T, c *Cluster) *Links {
	t.Helper()
	l := &Links{All: map[[2]int]*Link{}}
	for _, from := range c.Nodes[1:] {
		for _, to := range c.Nodes[1:] {
			if from == to {
				continue
			}
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			one := &Link{listener: listener, to: to.Listen, conns: map[net.Conn]net.Conn{}}
			l.All[[2]int{from.Number, to.Number}] = one
			go one.accept()
			t.Cleanup(func() {
				listener.Close()
				one.drop()
			})
		}
	}
	// It listens, so that nobody else gets the port, and hangs up on everybody.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	l.nowhere = listener.Addr().String()
	return l
}

func (l *Links) addr(from, to int) string {
	return l.All[[2]int{from, to}].listener.Addr().String()
}

// Set says what becomes of the bytes that go from one node to another, whoever
// of them called.
func (l *Links) Set(from, to int, p Passage) {
	l.All[[2]int{from, to}].pass(p, true)
	l.All[[2]int{to, from}].pass(p, false)
}

// Between sets both directions.
func (l *Links) Between(a, b int, p Passage) {
	l.Set(a, b, p)
	l.Set(b, a, p)
}

// Around sets everything from and to a node.
func (l *Links) Around(n int, p Passage) {
	for pair := range l.All {
		if pair[0] == n {
			l.Between(n, pair[1], p)
		}
	}
}

// Heal opens everything.
func (l *Links) Heal() {
	for pair := range l.All {
		l.Between(pair[0], pair[1], Open)
	}
}

func (l *Link) pass(p Passage, there bool) {
	l.mu.Lock()
	if there {
		l.there = p
	} else {
		l.back = p
	}
	tainted := l.tainted
	if l.there != Silent && l.back != Silent {
		l.tainted = false
	} else {
		tainted = false
	}
	l.mu.Unlock()
	if p == Cut || tainted {
		l.drop()
	}
}

func (l *Link) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for caller, called := range l.conns {
		caller.Close()
		called.Close()
	}
}

func (l *Link) now() (there, back Passage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.there, l.back
}

func (l *Link) accept() {
	for {
		caller, err := l.listener.Accept()
		if err != nil {
			return
		}
		if there, back := l.now(); there == Cut || back == Cut {
			caller.Close()
			continue
		}
		called, err := net.DialTimeout("tcp", l.to, time.Second)
		if err != nil {
			caller.Close()
			continue
		}
		l.mu.Lock()
		l.conns[caller] = called
		l.mu.Unlock()
		var both sync.WaitGroup
		both.Go(func() { l.copy(called, caller, func() Passage { there, _ := l.now(); return there }) })
		both.Go(func() { l.copy(caller, called, func() Passage { _, back := l.now(); return back }) })
		go func() {
			both.Wait()
			l.mu.Lock()
			delete(l.conns, caller)
			l.mu.Unlock()
		}()
	}
}

// copy passes bytes on, as the link's state says at the moment they come.
func (l *Link) copy(to, from net.Conn, state func() Passage) {
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 {
			switch state() {
			case Silent:
				l.mu.Lock()
				l.tainted = true
				l.mu.Unlock()
				continue
			case Slow:
				time.Sleep(slowBy)
			}
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err == io.EOF || err != nil {
			return
		}
	}
}
