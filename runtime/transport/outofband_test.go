package transport_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/runtime/transport"
)

func TestOutOfBandPassesAFilterThatDropsEverything(t *testing.T) {
	for _, key := range []string{"a secret", "another secret"} {
		bubble(t, func(t *testing.T, net *transport.MemoryNet) {
			cut := func(o *transport.Options) {
				o.Fault = func(transport.Frame) transport.Fate { return transport.Fate{Drop: true} }
			}
			a, b := join(t, memoryWorld{net}, 1, cut, keyed("a secret")), join(t, memoryWorld{net}, 2, cut, keyed(key))
			var got atomic.Value
			b.OutOfBand().Receive(func(payload []byte) { got.Store(string(payload)) })
			time.Sleep(time.Second)
			a.OutOfBand().Send(2, []byte("heal"))
			synctest.Wait()
			heard := a.OutOfBand().Peers()
			if key != "a secret" {
				if len(heard) > 0 || got.Load() != nil {
					t.Errorf("with another key: heard %v, received %v", heard, got.Load())
				}
				return
			}
			if len(a.Peers()) > 0 || len(heard) != 1 || !heard[0].Up || heard[0].Name != "n2" || got.Load() != "heal" {
				t.Fatalf("sessions %v, heard %v, received %v", a.Peers(), heard, got.Load())
			}
			transport.Kill(b.Transport)
			time.Sleep(2 * time.Second)
			if a.OutOfBand().Peers()[0].Up {
				t.Error("a dead node counts as up")
			}
		})
	}
}

// Actors refuse what is overtaken, so a delay that reordered would be a loss.
func TestAConstantDelayKeepsTheOrder(t *testing.T) {
	bubble(t, func(t *testing.T, net *transport.MemoryNet) {
		const delay, sent = 100 * time.Millisecond, 1000
		late := func(o *transport.Options) {
			o.Fault = func(transport.Frame) transport.Fate { return transport.Fate{Delay: delay} }
		}
		a, b := join(t, memoryWorld{net}, 1), join(t, memoryWorld{net}, 2, late)
		a.see(t, 2, true)
		b.see(t, 1, true)
		var came atomic.Int32
		b.spawn(t, "counts", func(c actor.Context) {
			if _, ok := c.Message().(transport.Probe); ok {
				came.Add(1)
			}
		})
		for range sent {
			a.system.Root.Send(actor.NewPID("2", "counts"), question(nil))
		}
		for _, want := range []int32{0, sent} {
			time.Sleep(delay * 2 / 3)
			synctest.Wait()
			if got := came.Load(); got != want {
				t.Errorf("%d messages came, want %d", got, want)
			}
		}
	})
}
