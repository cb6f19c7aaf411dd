package node

import "testing"

func TestAnAddressIsThisNodesOnlyIfItReachesItsListener(t *testing.T) {
	for _, c := range []struct {
		server, listener string
		want             bool
	}{
		{"127.0.1.1:9092", "127.0.1.1:9092", true},
		{"127.0.1.2:9092", "127.0.1.1:9092", false},
		{"127.0.1.1:9093", "127.0.1.1:9092", false},
		{"localhost:9092", "127.0.1.1:9092", false},
		{"127.0.1.2:9092", "localhost:9092", false},
		{"[::1]:9092", "127.0.0.1:9092", false},
		{"LocalHost:9092", "127.0.0.1:9092", true},
		{"[::1]:9092", "localhost:9092", true},
		{"127.0.1.2:9092", "[::]:9092", true},
	} {
		if got := samePlace(c.server, c.listener); got != c.want {
			t.Errorf("%s reaches %s: got %v, want %v", c.server, c.listener, got, c.want)
		}
	}
}
