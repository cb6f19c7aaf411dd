package tunnel

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pair is two tunnels on a network that delivers each segment copies() times.
type pair struct {
	ends     map[int32]*Tunnel
	accepted chan net.Conn
	preamble string
}

func newPair(t *testing.T, copies func() int) *pair {
	p := &pair{ends: map[int32]*Tunnel{}, accepted: make(chan net.Conn, 8)}
	inbox := map[int32]chan []byte{1: make(chan []byte, 64), 2: make(chan []byte, 64)}
	stop := make(chan struct{})
	for node := range inbox {
		end := New(Options{
			Node: node,
			Send: func(to int32, s Segment) {
				wire, _ := s.AppendBinary(nil)
				for range copies() {
					select {
					case inbox[to] <- wire:
					default:
					}
				}
			},
			Accept: func(_ int32, preamble []byte) net.Conn {
				near, far := net.Pipe()
				p.preamble = string(preamble)
				p.accepted <- far
				return near
			},
		})
		p.ends[node] = end
		t.Cleanup(end.Close)
		go func() {
			for {
				select {
				case wire := <-inbox[node]:
					var s Segment
					if err := s.UnmarshalBinary(wire); err != nil {
						t.Error(err)
					}
					end.Receive(s)
				case <-stop:
					return
				}
			}
		}()
	}
	t.Cleanup(func() { close(stop) })
	return p
}

func (p *pair) dial() net.Conn {
	client, near := net.Pipe()
	p.ends[1].Join(near, 2, func() []byte { return []byte("hello") })
	return client
}

func TestBytesArriveOnceAndInOrderThoughSegmentsAreLostAndRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seed := rand.Uint64()
		t.Log("seed", seed)
		random := rand.New(rand.NewPCG(seed, 0))
		sent := make([]byte, 10*segmentBytes+1)
		for i := range sent {
			sent[i] = byte(random.Uint32())
		}
		var mu sync.Mutex
		p := newPair(t, func() int {
			mu.Lock()
			defer mu.Unlock()
			return random.IntN(4)
		})
		client := p.dial()
		go func() { _, _ = client.Write(sent) }()
		server := <-p.accepted
		time.Sleep(3 * silenceMax) // a slow reader is no dead one
		go func() { _, _ = io.Copy(server, server) }()
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, sent) || p.preamble != "hello" {
			t.Fatalf("the echo differs, or the preamble %q: %v", p.preamble, err)
		}
	})
}

func TestAStreamEndsAtBothEnds(t *testing.T) {
	for _, how := range []string{"the server closes", "the node is dropped", "the network is cut"} {
		synctest.Test(t, func(t *testing.T) {
			var cut atomic.Bool
			p := newPair(t, func() int {
				if cut.Load() {
					return 0
				}
				return 1
			})
			client := p.dial()
			_, _ = client.Write([]byte("a"))
			server := <-p.accepted
			_, _ = server.Read(make([]byte, 1))
			switch how {
			case "the server closes":
				_ = server.Close()
			case "the node is dropped":
				p.ends[1].Drop(2)
			default:
				synctest.Wait()
				cut.Store(true)
				_, _ = client.Write([]byte("b"))
			}
			if _, err := client.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("%s: the client reads %v, want EOF", how, err)
			}
			cut.Store(false)
			_, _ = server.Write([]byte("c"))
			synctest.Wait()
			if n := len(p.ends[1].streams) + len(p.ends[2].streams); n != 0 {
				t.Errorf("%s: %d ends are left", how, n)
			}
		})
	}
}

func FuzzSegment(f *testing.F) {
	f.Add(make([]byte, headerBytes+1))
	f.Fuzz(func(t *testing.T, wire []byte) {
		var s Segment
		if s.UnmarshalBinary(wire) != nil {
			return
		}
		if again, _ := s.AppendBinary(nil); !bytes.Equal(again, wire) {
			t.Errorf("%x is written as %x", wire, again)
		}
	})
}
