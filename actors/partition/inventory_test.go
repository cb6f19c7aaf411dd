package partition

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/partition/internal/mirror"
	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestEveryFieldOfAPartitionsStateNamesItsKind(t *testing.T) {
	saved := reflect.TypeFor[SavedState]()
	for _, owner := range []reflect.Type{reflect.TypeFor[partitionlog.State](), reflect.TypeFor[partitionlog.Index](), saved} {
		for field := range owner.Fields() {
			for name := range strings.SplitSeq(field.Tag.Get("state"), ",") {
				switch at := slices.IndexFunc(stateKinds, func(k stateKind) bool { return k.name == name }); {
				case name == "-" && owner != saved:
				case at < 0:
					t.Errorf("%v.%s has the state tag %q, want one of stateKinds", owner, field.Name, name)
				case owner == saved && (stateKinds[at].save == nil || stateKinds[at].restore == nil):
					t.Errorf("%v.%s: kind %s needs save and restore", owner, field.Name, name)
				}
			}
		}
	}
}

func TestEveryKindOfStateCanBeReadBack(t *testing.T) {
	keys := map[stateKey]bool{{}: true}
	entries := map[byte]bool{0: true, retention.TrimKind: true, mirror.ForgetKind: true, mirror.ForgetHostsKind: true, tierstore.HeadKind: true}
	for _, k := range stateKinds {
		if (k.encode != nil || k.load != nil) && (k.load == nil || keys[k.key]) {
			t.Errorf("kind %s needs load, and a key of its own", k.name)
		}
		if (k.restore != nil || k.apply != nil) && (k.apply == nil || entries[k.entry] || k.entryBytes >= record.HeaderSize) {
			t.Errorf("kind %s needs apply, and an entry of its own that is shorter than a batch", k.name)
		}
		keys[k.key], entries[k.entry] = true, true
	}
}
