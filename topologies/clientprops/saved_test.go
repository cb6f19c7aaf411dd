package clientprops_test

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/internal/text/textfile/textfiletest"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

func TestPropertiesAreTheSameHoweverTheyWereSaved(t *testing.T) {
	const text = "producer.properties {\nacks=all #safe\n}\nconsumer.properties {\ngroup.id=g\n}\nclient.id=é\u00a0\nlinger.ms=5\n"
	const want = `acks=all #safe [f:2: "acks": a comment does not end a value; put it on a line of its own]
client.id=é` + "\u00a0" + ` [f:7: "client.id" has the invisible character U+00A0 (no-break space); retype the line]
linger.ms=5 []
`
	for how, saved := range textfiletest.Saved(text) {
		settings, err := clientprops.Parse("f", saved, clientprops.Producer)
		got := ""
		for _, s := range settings {
			got += fmt.Sprintf("%s=%s [%s]\n", s.Name, s.Value, s.Warning())
		}
		if err != nil || got != want {
			t.Errorf("%s: got %v and\n%s", how, err, got)
		}
	}
}
