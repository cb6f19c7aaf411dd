package transport_test

import (
	"bytes"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// Followers that were away are sent all they miss at once, 8 MiB for each partition.
// What got lost of it would be asked for again, one message after the other.
func TestNothingIsLostOfWhatManyFollowersMiss(t *testing.T) {
	tier.Slow(t)
	everywhere(t, func(t *testing.T, w world) {
		a, b := pair(t, w)
		x, y := replica.NewExchange(1, a, nil), replica.NewExchange(2, b, nil)
		defer x.Close()
		defer y.Close()
		a.Deliver(func(from uint64, _ replica.Lane, f []byte) { x.Receive(from, f) }, x.Room)
		b.Deliver(func(from uint64, _ replica.Lane, f []byte) { y.Receive(from, f) }, y.Room)
		const partitions, messages = 6, 32
		came := make(chan struct{}, partitions*messages)
		data := bytes.Repeat([]byte{1}, 256<<10)
		for p := range int32(partitions) {
			y.Join(replica.GroupOf([16]byte{1}, p), func(*raftpb.Message) { came <- struct{}{} })
		}
		for range messages {
			for p := range int32(partitions) {
				m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), From: new(uint64(1)), To: new(uint64(2)), Term: new(uint64(7)), LogTerm: new(uint64(7)), Index: new(uint64(100)), Commit: new(uint64(100))}
				m.Entries = []*raftpb.Entry{{Term: new(uint64(7)), Index: new(uint64(101)), Type: raftpb.EntryNormal.Enum(), Data: data}}
				x.Send(replica.GroupOf([16]byte{1}, p), []*raftpb.Message{m})
			}
		}
		for range partitions * messages {
			want(t, came, "a message")
		}
		if n := x.Figures().Dropped + int64(a.Figures().Peers[0].Lanes[transport.Bulk].Dropped); n > 0 {
			t.Errorf("%d dropped", n)
		}
	})
}
