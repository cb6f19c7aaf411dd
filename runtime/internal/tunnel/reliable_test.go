package tunnel

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Data takes a minute to cross, and other segments overtake it.
func TestAReliableTunnelSendsDataOnceAndStillNoticesSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dataBytes atomic.Int64
		var cut atomic.Bool
		server, accepted := net.Pipe()
		ends, receiving := map[int32]*Tunnel{}, make(chan struct{}, 1)
		for node := range int32(2) {
			ends[node] = New(Options{Node: node, Reliable: true, Accept: func(int32, []byte) net.Conn { return accepted }, Send: func(to int32, s Segment) {
				delay := time.Millisecond
				if s.Kind == kindData {
					dataBytes.Add(int64(len(s.Data)))
					delay = time.Minute
				}
				time.AfterFunc(delay, func() {
					receiving <- struct{}{}
					defer func() { <-receiving }()
					if !cut.Load() {
						ends[to].Receive(s)
					}
				})
			}})
			defer ends[node].Close()
		}
		client, near := net.Pipe()
		ends[0].Join(near, 1, func() []byte { return nil })
		const size = 3 * reliableSegmentBytes
		go func() { _, _ = client.Write(make([]byte, size)) }()
		if _, err := io.ReadFull(server, make([]byte, size)); err != nil || dataBytes.Load() != size {
			t.Fatalf("%d bytes were sent for %d: %v", dataBytes.Load(), size, err)
		}
		time.Sleep(time.Second)
		cut.Store(true)
		began := time.Now()
		_, _ = client.Write([]byte("a"))
		_, err := client.Read(make([]byte, 1))
		if took := time.Since(began); err != io.EOF || took != silenceMax+probeAfter {
			t.Errorf("without a peer: %v after %v, want EOF after %v", err, took, silenceMax+probeAfter)
		}
	})
}
