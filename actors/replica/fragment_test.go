package replica_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestALargeMessageArrivesWholeOrNotAtAll(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		there, back := &wires{}, &wires{}
		x, y := replica.NewExchange(1, there, quiet), replica.NewExchange(2, back, quiet)
		defer x.Close()
		defer y.Close()
		var came []*raftpb.Message
		y.Join(replica.Group{}, func(m *raftpb.Message) { came = append(came, m) })
		large := message(raftpb.MsgApp, 1, 2, 33<<20)
		data := large.GetEntries()[0].GetData()
		for i := 0; i < len(data); i += 1000 {
			data[i] = byte(i / 1000)
		}
		send := func(list ...*raftpb.Message) []frame {
			x.Send(replica.Group{}, list)
			synctest.Wait()
			return there.take()
		}
		y.Send(replica.Group{}, []*raftpb.Message{message(raftpb.MsgHeartbeatResp, 2, 1)})
		synctest.Wait()
		x.Receive(2, back.take()[0].data)

		for _, tc := range []struct {
			name    string
			network func([]frame) []frame
			want    int
		}{
			{"one is lost", func(f []frame) []frame { return slices.Delete(f, 5, 6) }, 0},
			{"two are swapped", func(f []frame) []frame { f[5], f[6] = f[6], f[5]; return f }, 0},
			{"the last is lost", func(f []frame) []frame { return f[:len(f)-1] }, 0},
			{"some are repeated", func(f []frame) []frame { return slices.Concat(f[:9], f, f[9:12]) }, 1},
			{"all arrive", func(f []frame) []frame { return f }, 1},
		} {
			came = nil
			for _, f := range tc.network(send(large)) {
				y.Receive(1, slices.Clone(f.data))
			}
			if len(came) != tc.want || tc.want == 1 && !bytes.Equal(came[0].GetEntries()[0].GetData(), data) {
				t.Errorf("%s: %d messages came, want %d as they were sent", tc.name, len(came), tc.want)
			}
		}

		there.most, came = 8, nil
		for frames := send(large, large, large, message(raftpb.MsgApp, 1, 2, 100)); len(frames) > 0; frames = send() {
			for _, f := range frames {
				y.Receive(1, f.data)
			}
			x.Room(2)
		}
		if len(came) != 2 || replica.DataBytes(came[1].GetEntries()) != 100 {
			t.Errorf("over a slow network %d messages came, want one of the large ones and then the small one", len(came))
		}
	})
}
