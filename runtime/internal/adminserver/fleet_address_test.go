package adminserver

import "testing"

func TestHostsAreGivenAnAddressThatTheyCanDial(t *testing.T) {
	for _, c := range []struct{ bound, advertised, machine, want string }{
		{"", "kafka-1", "box", ""},
		{"10.0.0.1:7422", "kafka-1", "box", "10.0.0.1:7422"},
		{"127.0.0.1:7422", "kafka-1", "box", "127.0.0.1:7422"},
		{"0.0.0.0:7422", "kafka-1", "box", "kafka-1:7422"},
		{"[::]:7422", "fd00::1", "box", "[fd00::1]:7422"},
		{"[::]:7422", "127.0.0.1", "box", "box:7422"},
		{"[::]:7422", "localhost", "", "localhost:7422"},
	} {
		if got := dialable(c.bound, c.advertised, c.machine); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
