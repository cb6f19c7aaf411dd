package cutover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

// topicsNamedByState also understands "back", for a topic whose rollback has finished.
func topicsNamedByState(states string) (list []mirror.Topic) {
	for _, name := range strings.Fields(states) {
		m := mirror.Topic{Mirror: linkmeta.Mirror{Topic: name, RolledBack: name == "back"}, Partitions: 1}
		if m.State = linkapi.State(name); m.RolledBack {
			m.State = linkapi.Frozen
		}
		list = append(list, m)
	}
	return list
}

func TestARollbackChoosesItsTopics(t *testing.T) {
	for _, c := range []struct {
		link                   linkapi.State
		topics, patterns, want string
	}{
		{linkapi.Mirroring, "mirroring promoted frozen back", "", "moving [promoted frozen] done [back] own [new]"},
		{linkapi.Mirroring, "promoted frozen sealing", "promoted new", "moving [promoted] done [] own [new]"},
		{linkapi.Mirroring, "promoted sealing", "", "the promotion of sealing is still under way"},
		{linkapi.Mirroring, "promoted mirroring", "mirroring", "none of these topics is promoted"},
		{linkapi.Mirroring, "promoted", "new", "created here do not go back: new"},
		{linkapi.Mirroring, "promoted", "promoted typo", `"typo" matches no topic`},
		{linkapi.Mirroring, "mirroring", "", "no topic is promoted"},
		{linkapi.RolledBack, "frozen", "", "moving [] done [frozen]"},
		{linkapi.RolledBack, "frozen promoted", "", "moving [promoted] done [frozen]"},
		{linkapi.RolledBack, "", "", "moving [] done []"},
	} {
		choice, err := chooseRollback(linkmeta.Link{State: c.link}, topicsNamedByState(c.topics), []string{"new"}, strings.Fields(c.patterns))
		got := fmt.Sprintf("moving %v done %v own %v", mirror.Names(choice.moving), mirror.Names(choice.done), choice.own)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestALinkEndsOnlyWhenNoTopicStaysHere(t *testing.T) {
	for _, c := range []struct {
		link        linkapi.State
		topics      string
		whole, want bool
	}{
		{linkapi.Promoted, "back", false, true},
		{linkapi.Promoted, "back promoted", true, false},
		{linkapi.Promoted, "back frozen", true, false},
		{linkapi.Mirroring, "back mirroring", true, true},
		{linkapi.Mirroring, "back mirroring", false, false},
		{linkapi.Mirroring, "back", false, false},
	} {
		if got := rollbackEndsLink(linkmeta.Link{State: c.link}, topicsNamedByState(c.topics), c.whole); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestARollbackNeedsTheSourcesMinimumISR(t *testing.T) {
	configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: "min.insync.replicas", Value: new("2")}}
	for _, c := range []struct {
		replicas, isr int
		refused       bool
	}{{3, 2, false}, {3, 1, true}, {1, 1, false}, {1, 0, true}} {
		if err := checkISR((cluster.Topic{Replicas: c.replicas, SmallestISR: c.isr}), configs); (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
