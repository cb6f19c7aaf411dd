package standby

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func TestAnOldPrimaryReleasesAsMuchAsWasTakenOver(t *testing.T) {
	one, two := linkmeta.JSON(1), linkmeta.JSON(2)
	local := linkmeta.Items{
		"user same": one, "user deleted": one, "user changed": two, "user new": one, "user admin": one,
		"topology lake": one, "topology new": one, "fleet-token new": one, "broker default.replication.factor": one,
	}
	source := linkmeta.Items{"user same": one, "user changed": one, "user admin": two, "topology lake": one}
	sum := linkmeta.Sum(one)
	secrets := &linkmeta.Secrets{Copied: map[string]string{"user same": sum, "user deleted": sum, "user changed": sum, "topology lake": sum}}
	for _, c := range []struct {
		superseded bool
		role       linkmeta.Role
		want, note string
	}{
		{false, "", "lake,user deleted,user same", "topology lake is undeployed"},
		{true, "", "lake,new,user changed,user deleted,user same", "user new is only here, and stays"},
		{true, linkmeta.WholeSuccessor, "fleet-token,lake,new,user changed,user deleted,user new,user same", "user new was only here"},
	} {
		y := precedence{export: linkmeta.Export{Secrets: secrets, Role: c.role}, superseded: c.superseded}.items(local, source)
		got := slices.AppendSeq(y.undeploy, maps.Keys(y.copied))
		for _, item := range y.remove {
			got = append(got, item.Kind)
		}
		slices.Sort(got)
		if strings.Join(got, ",") != c.want || !strings.Contains(strings.Join(y.Notes, "\n"), c.note) {
			t.Errorf("%+v: releases %q, with notes %q", c, got, y.Notes)
		}
	}
}

func TestAFailbackLeavesTopicsThatTheSourceNeverHadFromHere(t *testing.T) {
	id := controller.TopicID{1}
	promoted := linkmeta.Mirror{ID: id, MirrorPolicy: linkapi.MirrorPolicy{State: linkapi.Promoted}, Origin: "east", Generation: 1}
	export := linkmeta.Export{Role: linkmeta.WholeSuccessor, Mirrors: map[string]linkmeta.Mirror{"orders": promoted}}
	for name, c := range map[string]struct {
		ours                       linkmeta.Mirror
		atSource, superseded, want bool
	}{
		"promoted there":        {linkmeta.Mirror{Topic: "orders", ID: id}, true, false, true},
		"promoted here later":   {linkmeta.Mirror{Topic: "orders", ID: id, Generation: 2}, true, false, false},
		"created again here":    {linkmeta.Mirror{Topic: "orders"}, true, true, true},
		"only here":             {linkmeta.Mirror{Topic: "new"}, false, true, false},
		"created on both sides": {linkmeta.Mirror{Topic: "new"}, true, true, false},
		"positions on both":     {linkmeta.Mirror{Topic: "sluice.state.a"}, true, true, true},
		"schemas only here":     {linkmeta.Mirror{Topic: "_schemas"}, false, true, true},
		"schemas, no takeover":  {linkmeta.Mirror{Topic: "_schemas"}, true, false, false},
	} {
		if got := (precedence{export, "east", c.superseded}).takes(c.ours, c.atSource); got != c.want {
			t.Errorf("%s: taken is %v", name, got)
		}
	}
}
