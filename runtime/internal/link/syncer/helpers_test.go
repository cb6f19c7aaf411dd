package syncer

import (
	"reflect"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

var standbyLink = linkmeta.Link{Name: "main", LinkSettings: linkapi.LinkSettings{Standby: true}}

func mirrorNamed(topic string) mirror.Topic {
	m := linkmeta.Mirror{ID: controller.TopicID{1}, Link: "main", Topic: topic, Origin: "east", Created: second(0).UnixMilli()}
	m.State = linkapi.Mirroring
	return mirror.Topic{Mirror: m, Partitions: 1}
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// second is a time of the tests' clock.
func second(n int64) time.Time { return time.Unix(1_000_000+n, 0) }
