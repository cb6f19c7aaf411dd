//go:build long

package standby

import (
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

func TestARehearsalsOffsetsGoBackAndTheStandbysOwnStay(t *testing.T) {
	copied := func(at int64) coordinated.Offset { return coordinated.Offset{Topic: "copied", Offset: at} }
	own := func(at int64) coordinated.Offset { return coordinated.Offset{Topic: "own", Offset: at} }
	at := func(active bool, offsets ...coordinated.Offset) map[string]savedGroup {
		return map[string]savedGroup{"g": {coordinated.Group{Name: "g", Offsets: offsets}, active}}
	}
	reset := func(recreate bool, offsets ...coordinated.Offset) []groupReset {
		return []groupReset{{coordinated.Group{Name: "g", Offsets: offsets}, recreate}}
	}
	is := func(name string) func(string) bool { return func(topic string) bool { return topic == name } }
	for name, c := range map[string]struct {
		saved, now map[string]savedGroup
		want       []groupReset
	}{
		"untouched":               {at(false, copied(1)), at(false, copied(1)), nil},
		"moved":                   {at(false, copied(1), own(1)), at(false, copied(5), own(2)), reset(true, copied(1), own(2))},
		"yet to commit":           {at(false, copied(1)), at(true, copied(1)), reset(true, copied(1))},
		"deleted":                 {at(false, copied(1)), nil, reset(false, copied(1))},
		"new":                     {nil, at(false, copied(5)), reset(true)},
		"new, of an own topic":    {nil, at(true, own(5)), nil},
		"a reader of the standby": {at(true, copied(1)), at(true, copied(5)), nil},
	} {
		wantEqual(t, name, planGroupResets(c.saved, c.now, is("copied"), is("own")), c.want)
	}
}
