//go:build long

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// exporter is a broker that answers DescribeCluster.
type exporter func(linkmeta.ExportRequest) linkmeta.Export

func (answer exporter) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	var q linkmeta.ExportRequest
	value, _ := kafkatag.Find(&req.(*kmsg.DescribeClusterRequest).UnknownTags, linkmeta.ExportTag)
	err := json.Unmarshal(value, &q)
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.UnknownTags.Set(linkmeta.ExportTag, linkmeta.JSON(answer(q)))
	return resp, err
}

func TestLinkedClustersAreAtMostOneReleaseApart(t *testing.T) {
	const current = release.Current
	for name, c := range map[string]struct {
		link, source release.Number
		noLineage    bool
		want         string
	}{
		"the same":                 {link: current, source: current, want: "<nil>"},
		"a previous source":        {link: current, want: "<nil>"},
		"a previous link":          {source: current, want: "<nil>"},
		"the next source":          {link: current, source: current + 1, want: "<nil>"},
		"a source two ahead":       {link: current, source: current + 2, want: `cannot follow cluster "east": it runs release`},
		"a source without lineage": {link: current, noLineage: true, want: "upgrade it"},
		"a link two ahead":         {link: current + 2, source: current, want: `cluster "east" refuses this cluster`},
		"a link two behind":        {link: release.Previous - 1, source: current, want: "upgrade it"},
	} {
		source := exporter(func(q linkmeta.ExportRequest) linkmeta.Export {
			sent := q.Release
			q.Release = c.link
			e := q.Answer(&controller.Image{ClusterID: "east"}, linkmeta.Caller{})
			if sent != current || e.Release != current {
				t.Errorf("%s: the link states release %d and the source %d, want %d", name, sent, e.Release, current)
			}
			e.Release = c.source
			if c.noLineage {
				e.Lineage = nil
			}
			return e
		})
		e, _, err := ExportOf(t.Context(), source, linkmeta.ExportRequest{Secrets: true})
		if err != nil || !strings.Contains(fmt.Sprint(e.Check()), c.want) {
			t.Errorf("%s: got %v and %v, want %q", name, err, e.Check(), c.want)
		}
		if refused := e.Refused != ""; refused != (e.Secrets == nil) || refused && len(e.Lineage) == 0 {
			t.Errorf("%s: got %+v, want no secrets exactly if it is refused, and always the lineage", name, e)
		}
	}
	if err := (linkmeta.Export{}).Check(); err != nil {
		t.Errorf("a Kafka source is refused: %v", err)
	}
}
