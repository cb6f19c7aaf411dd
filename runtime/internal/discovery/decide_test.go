package discovery

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

func gathering(token string, ids ...int32) record {
	r := record{Token: token}
	for _, id := range ids {
		r = r.with(id, entry{Address: "k:1"})
	}
	return r
}

func cluster(token string, ids ...int32) record {
	r := gathering(token, ids...)
	r.Voters = ids
	return r
}

func TestBrokersNeverDecideOnASecondCluster(t *testing.T) {
	withData := entry{Address: "k:1", HasData: true}
	wasStandalone := func(v *view) { v.HasData, v.WasStandalone = true, true }
	late := func(v *view) { v.standaloneRuns, v.Joinable = true, true }
	joinable := func(id int32) record { return record{Standalone: id, Joinable: true} }
	for name, c := range map[string]struct {
		change func(*view)
		stored record
		want   string
	}{
		"alone":                     {nil, gathering("t", 1), "standalone"},
		"alone, expecting others":   {func(v *view) { v.Peers = PeersPossible }, gathering("t", 1), "waits with [1]"},
		"open to later ones":        {func(v *view) { v.OpensPort = true }, gathering("t", 1), "voters [1] of [1]"},
		"an upgraded lone broker":   {func(v *view) { v.OpensPort, v.HasData = true, true }, gathering("t", 1), "standalone"},
		"four":                      {nil, gathering("t", 1, 2, 3, 4), "voters [1 2 3] of [1 2 3 4]"},
		"one has just come":         {func(v *view) { v.unchanged = 0 }, gathering("t", 1, 2), "waits with [1 2]"},
		"another leads":             {func(v *view) { v.leads = false }, gathering("x", 2), "waits with [1 2]"},
		"an abandoned gathering":    {nil, gathering("x", 2, 3), "waits with [1]"},
		"one has data":              {nil, gathering("t", 1).with(2, withData), "voters [2] of [1 2]"},
		"two have data":             {nil, gathering("t", 1).with(2, withData).with(3, withData), "cannot merge"},
		"a late one":                {nil, cluster("x", 2, 3), "voters [2 3] of [1 2 3]"},
		"ZooKeeper is empty":        {func(v *view) { v.own = cluster("x", 1, 2) }, gathering("y", 3), "voters [1 2] of [1 2]"},
		"and so is the disk":        {func(v *view) { v.dialed = true }, gathering("t", 1), "waits with [1]"},
		"another cluster":           {func(v *view) { v.own = cluster("x", 1, 2) }, cluster("y", 1, 2), "without this broker's data"},
		"a cluster has appeared":    {func(v *view) { v.own.Standalone, v.WasStandalone = 1, true }, cluster("y", 2), "without this broker's data"},
		"a standalone broker runs":  {func(v *view) { v.own, v.standaloneRuns = cluster("x", 1, 2), true }, record{Standalone: 2}, "Stop it"},
		"it cannot be joined":       {late, record{Standalone: 2}, "restart all"},
		"it can be joined":          {late, joinable(2), "waits with [1]"},
		"but not with data":         {func(v *view) { late(v); wasStandalone(v) }, joinable(2), "cannot merge"},
		"a new broker has come":     {func(v *view) { v.own = joinable(1) }, joinable(1).with(2, entry{}), "voters [1] of [1 2]"},
		"killed before its restart": {wasStandalone, cluster("x", 1).with(1, entry{WasStandalone: true}), "voters [1] of [1]"},
		"a voter has started over":  {wasStandalone, cluster("x", 1).with(1, withData), "without this broker's data"},
		"it has stopped":            {nil, record{Standalone: 2}, "waits with [1]"},
	} {
		v := view{Broker: Broker{ID: 1}, address: "k:1", token: "t", leads: true, waited: settleTime, unchanged: settleTime}
		if c.change != nil {
			c.change(&v)
		}
		next, decided, err := v.step(c.stored)
		got := fmt.Sprint("voters ", next.Voters, " of ", next.ids())
		switch {
		case err != nil:
			got = err.Error()
		case !decided:
			got = fmt.Sprint("waits with ", next.ids())
		case next.Standalone == v.ID:
			got = "standalone"
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyALoneBrokerStartsWithoutZooKeeper(t *testing.T) {
	gone, down := &net.DNSError{}, errors.New("it has no quorum yet")
	for _, c := range []struct {
		view
		cause           error
		starts, refuses bool
	}{
		{view: view{waited: settleTime}, cause: gone, starts: true},
		{view: view{waited: settleTime}, cause: down},
		{view: view{waited: zooKeeperWait}, cause: down, starts: true},
		{view: view{waited: time.Hour, dialed: true}, cause: gone},
		{view: view{waited: time.Hour, own: cluster("x", 1)}, cause: gone},
		{view: view{waited: time.Hour, Broker: Broker{Peers: PeersLikely}}, cause: gone, refuses: true},
	} {
		if starts, err := c.withoutZooKeeper(c.cause, true); starts != c.starts || (err != nil) != c.refuses {
			t.Errorf("%+v: starts %t, %v", c, starts, err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(cluster("x", 1, 2).encode())
	f.Add([]byte(`{"voters":[2],"brokers":{"2":{"address":"a@b/c"}}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, _ := parseRecord(data)
		for _, address := range r.clusterOf(1).Others {
			if _, _, err := net.SplitHostPort(address); err != nil {
				t.Errorf("accepted the address %q", address)
			}
		}
	})
}
