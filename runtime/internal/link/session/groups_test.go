//go:build long

package session

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
)

func TestALinkListsAGroupWhoseCoordinatorMoves(t *testing.T) {
	for name, c := range map[string]struct {
		topic string // that the link sees
		code  int16  // of the first answer, which lacks the group
	}{
		"it sees the leaders":    {coordinated.OffsetsTopic, 0},
		"it does not":            {"orders", 0},
		"the broker says so too": {"orders", kerr.CoordinatorNotAvailable.Code},
	} {
		t.Run(name, func(t *testing.T) {
			kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, c.topic))
			defer kafka.Close()
			var listings atomic.Int32
			kafka.ControlKey(kmsg.ListGroups.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
				kafka.KeepControl()
				resp := &kmsg.ListGroupsResponse{Version: req.GetVersion()}
				if listings.Add(1) == 1 {
					resp.ErrorCode = c.code
					return resp, kafka.MoveTopicPartition(c.topic, 0, 0), true
				}
				resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "billing", GroupState: "Empty"}}
				return resp, nil, true
			})
			source, err := cluster.Connect(func(...kgo.Opt) (*kgo.Client, error) {
				return kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.RequestRetries(0))
			}, "")
			if err != nil {
				t.Fatal(err)
			}
			defer source.Close()
			_, _, err = source.Topics(t.Context())
			wantError(t, "the topics", err, "")

			groups, err := ListGroups(t.Context(), new(Session), source)
			wantError(t, "the list", err, "")
			wantEqual(t, "it has the group", groups["billing"] != nil, true)
		})
	}
}
