package daemon

import (
	"os"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
)

func TestTheAPIAnswersUnderTheMachinesNamesAndThoseGiven(t *testing.T) {
	machine, err := os.Hostname()
	if err != nil {
		t.Skip("this machine has no host name")
	}
	c, _, err := config.Read(config.Input{Flags: map[string]string{
		"http-hosts": "a.example, b.example.", "kafka": "127.0.0.1:9092", "kafka-advertise": "kafka.example:9092",
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{machine, "n1", "a.example", "b.example", "kafka.example"} {
		if got := httpHosts(c); !slices.Contains(got, want) {
			t.Errorf("hosts are %q, want %q among them", got, want)
		}
	}
	if _, _, err := config.Read(config.Input{Flags: map[string]string{"http-hosts": "http://a.example"}}); err == nil {
		t.Error("a URL was accepted as a host name")
	}
}
