package kafkaadmin

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnUnknownConfigIsUnsetOnlyIfTheBrokerHasIt(t *testing.T) {
	_, cl := billing(t)
	change := ConfigChange{Kind: kmsg.ConfigResourceTypeTopic, CheckName: func(string) error { return errors.New("unknown") }}
	for name, want := range map[string]error{"retention.ms": nil, "retension.ms": kerr.InvalidConfig} {
		change.Unset = []string{name}
		if err := FirstError(AlterConfigs(t.Context(), cl, change, "orders")); !errors.Is(err, want) {
			t.Errorf("unset %s: %v, want %v", name, err, want)
		}
	}
}

func TestConfigsThatCannotBeDescribedAreNotTakenForNone(t *testing.T) {
	_, cl := billing(t)
	if err := AddConfigs(t.Context(), kadm.NewClient(cl), []Topic{{Name: "orders"}, {Name: "absent"}}, false); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("got %v, want that a topic is unknown", err)
	}
}
