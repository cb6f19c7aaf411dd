package faults

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

func TestTheLastIntactCopyIsDestroyedOnlyOnRequest(t *testing.T) {
	intact, damaged, silent := peerhttp.Reply[Copy]{}, peerhttp.Reply[Copy]{Value: Copy{Problem: "damaged"}}, peerhttp.Reply[Copy]{Err: peerhttp.ErrUnreachable}
	for name, c := range map[string]struct {
		copies     [3]peerhttp.Reply[Copy]
		nodes      []string
		acceptLoss bool
		want       error
	}{
		"one copy remains":      {[3]peerhttp.Reply[Copy]{intact, intact, intact}, []string{"n1", "n2"}, false, nil},
		"all nodes":             {[3]peerhttp.Reply[Copy]{intact, intact, intact}, []string{"n1", "n2", "n3"}, false, ErrConflict},
		"no other is certain":   {[3]peerhttp.Reply[Copy]{intact, damaged, silent}, []string{"n1"}, false, ErrConflict},
		"the loss is accepted":  {[3]peerhttp.Reply[Copy]{intact, damaged, silent}, []string{"n1"}, true, nil},
		"the target is damaged": {[3]peerhttp.Reply[Copy]{intact, damaged, intact}, []string{"n1", "n2"}, true, ErrInvalid},
	} {
		for i, m := range threeNodes().Members() {
			c.copies[i].Node = m
		}
		f := chaos.Fault{Kind: chaos.CorruptRecord, Record: &chaos.Record{Topic: "orders"}, Nodes: c.nodes, AcceptLoss: c.acceptLoss}
		if err := checkCopies(f, c.copies[:]); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestAStallHoldsAWriteUntilItIsHealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var disk SlowDisk
		heal, err := disk.Stall(chaos.Fault{})
		if err != nil {
			t.Fatal(err)
		}
		written := make(chan error, 1)
		go func() { written <- disk.Before(persistence.OpCommit, "") }()
		if time.Sleep(time.Hour); len(written) > 0 {
			t.Error("a write passed the stall")
		}
		if _, err := (&Records{Disk: &disk}).Corrupt(chaos.Fault{}); !errors.Is(err, ErrConflict) {
			t.Errorf("corrupt-record during the stall: %v", err)
		}
		heal()
		if err := <-written; err != nil {
			t.Error(err)
		}
	})
}
