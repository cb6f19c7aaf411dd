package kafka

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/transport"
)

func listening(departure transport.Departure, probe probeResult) absentPeer {
	return absentPeer{departure: departure, hasListener: true, probe: probe}
}

var (
	stoppedPeer = listening(transport.Exited, probeRefused)
	frozenPeer  = listening(transport.TimedOut, probeMute)
	removedPeer = listening(transport.Exited, probeUnreachable)
	servingPeer = listening(transport.TimedOut, probeAnswered)
	cutOffPeer  = listening(transport.TimedOut, probeUnreachable)
)

func TestClientsAreSentAwayOnlyIfTheOthersCouldServe(t *testing.T) {
	var (
		rejected   = listening(transport.TimedOut, probeRefused)
		neverMet   = listening(transport.UnknownDeparture, probeRefused)
		linkClosed = listening(transport.Exited, probeAnswered)
		controller = absentPeer{departure: transport.TimedOut}
	)
	for name, c := range map[string]struct {
		absent      []absentPeer
		quorum      int
		first, late bool // at once, and after presumedDownMax
	}{
		"both peers are stopped":              {[]absentPeer{stoppedPeer, stoppedPeer}, 2, false, false},
		"one was down before this node began": {[]absentPeer{neverMet, servingPeer}, 2, false, false},
		"one serves alone":                    {[]absentPeer{stoppedPeer, servingPeer}, 2, false, false},
		"both are frozen":                     {[]absentPeer{frozenPeer, frozenPeer}, 2, false, true},
		"their containers are gone":           {[]absentPeer{removedPeer, removedPeer}, 2, false, true},
		"both answer":                         {[]absentPeer{servingPeer, servingPeer}, 2, true, true},
		"a proxy has closed the links":        {[]absentPeer{linkClosed, linkClosed}, 2, true, true},
		"packets vanish":                      {[]absentPeer{cutOffPeer, cutOffPeer}, 2, true, true},
		"a firewall rejects":                  {[]absentPeer{rejected, rejected}, 2, true, true},
		"the other of two voters":             {[]absentPeer{cutOffPeer}, 2, false, false},
		"the sole voter serves":               {[]absentPeer{servingPeer}, 1, true, true},
		"the sole voter is stopped":           {[]absentPeer{stoppedPeer}, 1, false, false},
		"there is no other broker":            {[]absentPeer{controller}, 1, false, false},
		"controllers and a broker":            {[]absentPeer{controller, controller, servingPeer}, 2, true, true},
		"two of five are left over there":     {[]absentPeer{servingPeer, servingPeer, stoppedPeer}, 3, false, false},
	} {
		began := time.Unix(1, 0)
		policy := newRedirectPolicy(began)
		first, late := policy.step(began, c.absent, c.quorum), policy.step(began.Add(presumedDownMax), c.absent, c.quorum)
		if first != c.first || late != c.late {
			t.Errorf("%s: redirects at once %v and later %v, want %v and %v", name, first, late, c.first, c.late)
		}
	}
}

func TestPeersThatReturnGetTimeToReachTheNode(t *testing.T) {
	began := time.Unix(1, 0)
	policy := newRedirectPolicy(began)
	for _, round := range []struct {
		at   time.Duration
		peer absentPeer
		want bool
	}{
		{0, frozenPeer, false},
		{time.Second, servingPeer, false},
		{rejoinWait - time.Millisecond, servingPeer, false},
		{rejoinWait, servingPeer, true},
		{rejoinWait + time.Second, stoppedPeer, false},
		{rejoinWait + 2*time.Second, servingPeer, false},
	} {
		if got := policy.step(began.Add(round.at), []absentPeer{round.peer, round.peer}, 2); got != round.want {
			t.Errorf("after %v with %+v: redirects %v, want %v", round.at, round.peer, got, round.want)
		}
	}
}

func TestAFrozenPeerThatIsKilledStaysDown(t *testing.T) {
	began := time.Unix(1, 0)
	policy := newRedirectPolicy(began)
	for minute, probe := range []probeResult{probeMute, probeRefused, probeRefused} {
		if policy.step(began.Add(time.Duration(minute)*time.Minute), []absentPeer{listening(transport.TimedOut, probe)}, 1) {
			t.Errorf("redirects after %d minutes", minute)
		}
	}
}
