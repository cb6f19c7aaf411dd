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

func TestTheConfigsOfANewTopicAreDescribedAlthoughABrokerLags(t *testing.T) {
	cluster, cl := billing(t)
	cluster.ControlKey(kmsg.DescribeConfigs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ErrorCode: kerr.UnknownTopicOrPartition.Code}}
		return resp, nil, true
	})
	topics := []Topic{{Name: "orders"}}
	if err := AddConfigs(t.Context(), kadm.NewClient(cl), topics, true); err != nil || topics[0].Configs["retention.ms"] == "" {
		t.Errorf("got %v, %v; want the configs of the second answer", topics[0].Configs, err)
	}
}

func TestConfigsThatCannotBeDescribedAreNotTakenForNone(t *testing.T) {
	t.Parallel() // it waits for FailoverMax
	_, cl := billing(t)
	if err := AddConfigs(t.Context(), kadm.NewClient(cl), []Topic{{Name: "orders"}, {Name: "absent"}}, false); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("got %v, want that a topic is unknown", err)
	}
}
